/** The current location within the console, and the open dialog, if any. */
import { computed, signal } from '@preact/signals';
import type { VNode } from 'preact';
import { linkTo, placeOf } from '../reports/places.ts';
import { caller } from './tier/store.ts';

export const place = signal(placeOf(location.hash));
export const dialog = signal<VNode | null>(null);

export const SIDES = {
  team: { name: 'Team', home: 'applications' },
  operations: { name: 'Operations', home: '' },
} as const;

/** A section without a side is on both. */
export const SECTIONS = [
  { path: 'applications', name: 'Applications', key: 'p', side: 'team' },
  { path: 'topics', name: 'Topics', key: 't', side: 'team' },
  { path: 'consumers', name: 'Consumer groups', key: 'c', side: 'team' },
  { path: 'messages', name: 'Messages', key: 'm', side: 'team' },
  { path: '', name: 'Now', key: 'n', side: 'operations' },
  { path: 'groups', name: 'Brokers', key: 'g', side: 'operations' },
  { path: 'failovers', name: 'Failovers', key: 'f', side: 'operations' },
  { path: 'drills', name: 'Drills', key: 'd', side: 'operations' },
  { path: 'what-if', name: 'What if', key: 'w', side: 'operations' },
  { path: 'inspection', name: 'Inspection', key: 'i', side: 'operations' },
  { path: 'unowned', name: 'Unowned', key: 'o', side: 'operations' },
  { path: 'requests', name: 'Requests', key: 'q', side: null },
  { path: 'alerts', name: 'Alerts', key: 'a', side: null },
] as const;

export const sideOfRole = computed(() =>
  caller.value?.role === 'owner' || caller.value?.role === 'client' ? 'team' : 'operations',
);
const lastSide = signal<keyof typeof SIDES | null>(null);
export const side = computed(() => lastSide.value ?? sideOfRole.value);

export function openDialog(content: VNode): void {
  dialog.value = content;
}

export function closeDialog(): void {
  dialog.value = null;
}

export function followAddress(): void {
  place.subscribe(({ path: [section = ''] }) => {
    lastSide.value = SECTIONS.find(({ path }) => path === section)?.side ?? lastSide.peek();
  });
  sideOfRole.subscribe((own) => {
    if (own === 'team' && location.hash === '') location.replace(linkTo([SIDES.team.home]));
  });
  addEventListener('hashchange', () => {
    closeDialog();
    place.value = placeOf(location.hash);
  });
}

export const queryValue = (name: string): string => place.value.query.get(name) ?? '';

/** Changes the URL's query, such as a list's filter, without adding an entry to the browser's history. */
export function changeQuery(change: Readonly<Record<string, string>>): void {
  const { path, query } = place.value;
  history.replaceState(null, '', linkTo(path, { ...Object.fromEntries(query), ...change }));
  place.value = placeOf(location.hash);
}
