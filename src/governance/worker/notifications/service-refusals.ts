/** Reads the answers of the services that webhooks call. Several of them refuse a message with status 200. */
import { z } from 'zod';

export type ServiceRefusal = {
  readonly reason: string;
  /**
   * Whether the service objects to what this message says, and so would refuse it again. Other refusals, such as that
   * of a revoked URL, hit every message alike, and end when somebody repairs the webhook.
   */
  readonly isOfContent: boolean;
};

type Answer = { readonly status: number; readonly body: string };

/** Returns the refusal that the body of an answer states, or null. */
export type RefusalReader = (answer: Answer) => ServiceRefusal | null;

const repairable = (reason: string): ServiceRefusal => ({ reason, isOfContent: false });

function fieldsOf(body: string): Record<string, unknown> {
  try {
    return z.record(z.string(), z.unknown()).parse(JSON.parse(body));
  } catch {
    return {};
  }
}

/** The body, if it is a few plain words. An error page is not quoted, because it may repeat the URL. */
const phraseOf = (body: string): string | undefined => /^[\w ]+$/.exec(body.trim())?.[0];

/**
 * Builds a reader for a service that answers with a numeric code, where 0 means success. An answer without the code is
 * a failure: it comes from something else, such as a login page.
 */
const codeOtherThanZero =
  (codeField: string, reasonField: string, contentCodes: readonly number[]): RefusalReader =>
  ({ body }) => {
    const fields = fieldsOf(body);
    const code = fields[codeField];
    if (typeof code !== 'number') return repairable(`the answer has no ${codeField}`);
    if (code === 0) return null;
    return {
      reason: `${codeField} ${code}: ${fields[reasonField]}`,
      isOfContent: contentCodes.includes(code),
    };
  };

/** DingTalk's content filter answers with 430101 to 430104, and 460101 is for a message that is too long. */
export const dingtalkRefusal = codeOtherThanZero(
  'errcode',
  'errmsg',
  [430101, 430102, 430103, 430104, 460101],
);

/** WeCom answers with code 40058 if a field is invalid or too long. */
export const wecomRefusal = codeOtherThanZero('errcode', 'errmsg', [40058]);

export const feishuRefusal = codeOtherThanZero('code', 'msg', []);

export const standardRefusal: RefusalReader = ({ body }) => {
  const { errcode } = fieldsOf(body);
  return typeof errcode === 'number' && errcode !== 0
    ? repairable(
        `errcode ${errcode}; if it is a chat robot, end the URL with #format=dingtalk or #format=wecom`,
      )
    : null;
};

/**
 * The errors with which a chat refuses a message for its content. The first two are Slack's, and the last is
 * Rocket.Chat's.
 */
const SLACK_CONTENT_ERRORS = ['invalid_payload', 'invalid_blocks', 'error-message-size-exceeded'];

/**
 * Many chats take Slack's messages, and each confirms them in its own way. So an unknown answer with a 2xx status
 * counts as a delivery: a retry would post the message again.
 */
export const slackRefusal: RefusalReader = (answer) => {
  const { status, body } = answer;
  const { success, ok, error, id } = fieldsOf(body);
  if (status < 300 && success !== false && ok !== false)
    return body.trimStart().startsWith('<')
      ? repairable('the answer is a web page')
      : standardRefusal(answer);
  // Rocket.Chat states an `error`, and Mattermost an `id`. Mattermost's `message` is not used, because it contains the
  // webhook's credential.
  const reason = z.string().safeParse(error ?? id).data ?? phraseOf(body) ?? 'the answer gives no reason';
  return { reason, isOfContent: SLACK_CONTENT_ERRORS.includes(reason) };
};

export const teamsRefusal: RefusalReader = ({ body }) => {
  const error = z.object({ code: z.string() }).safeParse(fieldsOf(body)['error']);
  return error.success ? repairable(error.data.code) : null;
};

export const pagerdutyRefusal: RefusalReader = ({ body }) => {
  const { status, errors = [] } = fieldsOf(body);
  if (status === 'success') return null;
  if (status === undefined) return repairable(phraseOf(body) ?? 'the answer has no status');
  const reason = [status, errors].flat().join(': ');
  // PagerDuty also answers "invalid event" to a mistyped routing key. Such calls are retried, so that the alerts arrive
  // once the key is corrected.
  return { reason, isOfContent: status === 'invalid event' && !/routing.key/i.test(reason) };
};
