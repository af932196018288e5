/** Drives the console in a browser as a signed-in user, for the tests of the console's actions on every kind of broker. */
import assert from 'node:assert/strict';
import type { Browser } from 'playwright-core';
import { barriersOf, DESKTOP, goTo, openTab, PHONE, reads } from './browser.ts';

export async function signedInUser(browser: Browser, url: string, token: string) {
  const { page, mishaps } = await openTab(browser, url);
  const main = page.getByRole('main');
  const dialog = page.getByRole('dialog');
  const button = (name: string) => page.getByRole('button', { name, exact: true }).last();
  const click = (name: string) => button(name).click();
  await click('Sign in');
  await page.getByLabel('Token, kept').fill(token);
  await click('Sign in');
  await dialog.waitFor({ state: 'hidden' });
  return {
    page,
    main,
    dialog,
    button,
    click,
    field: (label: string) => page.getByLabel(label, { exact: true }).last(),
    async visit(hash: string, text: RegExp | string): Promise<void> {
      await goTo(page, hash);
      await reads(main, text);
    },
    /**
     * Waits until the open dialog shows `plan`, and clicks the button `name`. If `result` is given, it waits for that
     * text too, and then closes the dialog.
     */
    async confirm(name: string, plan: RegExp | string, result?: RegExp | string): Promise<void> {
      await reads(dialog, plan);
      await click(name);
      if (result !== undefined) await reads(dialog, result).then(() => click('Done'));
      await reads(dialog, /^$/);
    },
    /** Asserts that the current page has no accessibility violation in either theme, and fits the width of a phone. */
    async check(): Promise<void> {
      assert.deepEqual([...mishaps, ...(await barriersOf(page))], [], page.url());
      await page.setViewportSize(PHONE);
      assert.equal(await page.evaluate('document.documentElement.scrollWidth'), PHONE.width, page.url());
      await page.setViewportSize(DESKTOP.viewport);
    },
  };
}
export type ConsoleUser = Awaited<ReturnType<typeof signedInUser>>;
