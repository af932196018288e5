/** What a person has chosen for this browser: light or dark, whether times are in UTC or local, and their team. */
import { type Signal, signal } from '@preact/signals';

function remembered<Choice extends string>(
  name: string,
  read: (stored: string | null) => Choice,
): Signal<Choice> {
  const key = `pollux.${name}`;
  const choice = signal(read(null));
  try {
    choice.value = read(localStorage.getItem(key));
    choice.subscribe((value) => localStorage.setItem(key, value));
  } catch {
    // The browser forbids storage: the choice lasts as long as the tab.
  }
  return choice;
}

export const theme = remembered('theme', (stored) =>
  stored === 'light' || stored === 'dark' ? stored : 'system',
);
export const zone = remembered('zone', (stored) => (stored === 'local' ? stored : 'utc'));
/** The owner whose applications are listed first. Empty if none was chosen. */
export const myOwner = remembered('owner', (stored) => stored ?? '');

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
