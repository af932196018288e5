/**
 * Keeps hyphenated names such as `orders-a` on one line. Browsers break lines at hyphens, and CSS cannot
 * forbid only those breaks. A non-breaking hyphen is a different character, so a copied name would no longer
 * work.
 */
import { type ComponentChildren, options } from 'preact';

/**
 * Matches a hyphenated name of up to 26 characters. A longer name may still break, so that it fits a phone's
 * screen.
 */
const HYPHENATED = /(?<![\w-])(?=[\w-]{3,26}(?![\w-]))(\w*-[\w-]+)/;
const PROSE: ReadonlySet<unknown> = new Set([
  'a',
  'b',
  'code',
  'dd',
  'div',
  'h1',
  'h2',
  'li',
  'p',
  'span',
  'strong',
]);

/**
 * Merges adjacent text children into one. Each merged child is replaced by null, so that the other children
 * keep their indexes.
 */
function joined(children: readonly ComponentChildren[]): ComponentChildren[] {
  const all = [...children];
  const isText = (at: number): boolean => typeof all[at] === 'string' || typeof all[at] === 'number';
  for (let at = 1; at < all.length; at += 1)
    if (isText(at - 1) && isText(at)) [all[at - 1], all[at]] = [null, `${all[at - 1]}${all[at]}`];
  return all;
}

function whole(children: ComponentChildren): ComponentChildren {
  if (Array.isArray(children)) return joined(children).map(whole);
  if (typeof children !== 'string' || !HYPHENATED.test(children)) return children;
  // Wrap all parts in one element, so that the text remains a single item inside a flex container.
  return <bdi>{children.split(HYPHENATED).map((part, at) => (at % 2 === 0 ? part : <bdi>{part}</bdi>))}</bdi>;
}

/**
 * Installs a Preact hook that wraps the hyphenated words of every text in an element. A component for names
 * would not be enough, because names also occur inside the messages that the nodes send.
 */
export function keepNamesWhole(): void {
  const next = options.vnode;
  options.vnode = (vnode) => {
    if (PROSE.has(vnode.type)) vnode.props.children = whole(vnode.props.children);
    next?.(vnode);
  };
}
