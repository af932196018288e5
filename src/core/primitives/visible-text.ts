/**
 * Escapes untrusted text for display. A terminal obeys control characters, and bidirectional marks reorder
 * the text around them, so a server's error or a broker's zone name could otherwise rewrite an operator's
 * screen.
 */

/** The characters to escape. Persian, Indic scripts and emoji need joiners, so those stay. `Cs`: lone surrogates. */
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\p{Cs}\u200b\u2060\ufeff]/gu;

const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

const escapeOf = (character: string): string =>
  SHORT_ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * Replaces control and invisible characters, including line breaks, by JSON escapes. A line of JSON keeps its
 * value, and a second call changes nothing.
 */
export const visibleText = (text: string): string => text.replace(INVISIBLE, escapeOf);

/** Like {@link visibleText}, but keeps line breaks. Use it only where pollux itself wrote them. */
export const visibleLines = (text: string): string => text.split('\n').map(visibleText).join('\n');

/** `JSON.stringify` alone escapes only the first 32 control characters. */
export const visibleJson = (value: unknown): string => visibleText(JSON.stringify(value));
