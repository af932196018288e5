/** What a person has chosen for this browser: light or dark, and whether times are in UTC or local. */
import { type Signal, signal } from '@preact/signals';

function remembered<Choice extends string>(
  name: string,
  choices: readonly [Choice, ...Choice[]],
): Signal<Choice> {
  const key = `pollux.${name}`;
  const choice = signal(choices[0]);
  try {
    choice.value = choices.find((one) => one === localStorage.getItem(key)) ?? choices[0];
    choice.subscribe((value) => localStorage.setItem(key, value));
  } catch {
    // The browser forbids storage: the choice lasts as long as the tab.
  }
  return choice;
}

export const theme = remembered('theme', ['system', 'light', 'dark']);
export const zone = remembered('zone', ['utc', 'local']);

function matching(query: string): Signal<boolean> {
  const media = matchMedia(query);
  const matches = signal(media.matches);
  media.addEventListener('change', () => {
    matches.value = media.matches;
  });
  return matches;
}

export const prefersDark = matching('(prefers-color-scheme: dark)');
export const prefersStillness = matching('(prefers-reduced-motion: reduce)');

export function switchTheme(): void {
  const isDark = theme.value === 'system' ? prefersDark.value : theme.value === 'dark';
  // If the switch leads to the system's own theme, follow the system again instead of fixing the theme.
  theme.value = isDark !== prefersDark.value ? 'system' : isDark ? 'light' : 'dark';
}

export function switchZone(): void {
  zone.value = zone.value === 'utc' ? 'local' : 'utc';
}
