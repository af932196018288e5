/** Shows the body, key and properties of a message to users whose role allows that. */
import type { ComponentChildren } from 'preact';
import { hasPermission, type Permission, rolesText } from '../../core/access/roles.ts';
import type { MessageLife } from '../../core/primitives/message-life.ts';
import { visibleLines } from '../../core/primitives/visible-text.ts';
import { caller } from '../tier/store.ts';
import { bytesText } from '../words.ts';
import { Callout, Facts } from './basics.tsx';
import { AccountButton } from './sign-in.tsx';

type Props = { readonly content: NonNullable<MessageLife['content']> };

const PREVIEW_CHARACTERS = 80;

function bodyOf({ content }: Props): { readonly text: string; readonly isCut: boolean } {
  const bytes = Uint8Array.from(atob(content.bodyBase64), (character) => character.charCodeAt(0));
  return { text: visibleLines(new TextDecoder().decode(bytes)), isCut: bytes.length < content.bodyBytes };
}

export function Contents({ content }: Props) {
  const { text, isCut } = bodyOf({ content });
  const size = `${bytesText(content.bodyBytes)}${isCut ? '; only the beginning is shown' : ''}`;
  return (
    <>
      <Facts
        facts={[
          ['Key', content.key ?? 'none'],
          ['Properties', content.properties ?? 'none'],
          ['Size', size],
        ]}
      />
      <pre class="file">{text}</pre>
    </>
  );
}

export function previewOf(content: Props['content']): string {
  const { text } = bodyOf({ content });
  return text.length > PREVIEW_CHARACTERS ? `${text.slice(0, PREVIEW_CHARACTERS)}…` : text || '(empty)';
}

/**
 * Renders its children only if the user's role has the permission, which avoids requests that the node would
 * refuse. The node still checks the token's scope and the topic's grants.
 */
export function IfPermitted({
  permission,
  children,
}: {
  readonly permission: Permission;
  readonly children: ComponentChildren;
}) {
  if (caller.value !== null && hasPermission(caller.value.role, permission)) return <>{children}</>;
  return (
    <Callout
      tone="quiet"
      title={`The contents of messages need the role ${rolesText(permission)}.`}
      aside={caller.value === null && <AccountButton />}
    />
  );
}
