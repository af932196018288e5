/** `pollux application`: lists, shows, exports and removes applications, and finds what has none. */
import { Command, Option } from 'commander';
import { applicationText } from '../../contract/application-text.ts';
import type { ApplicationSummary } from '../../contract/applications.ts';
import { SERVICE_CLASSES } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { byText, firstNames } from '../../core/primitives/lists.ts';
import { openTable } from '../../core/primitives/unknown-values.ts';
import { exportFile } from '../applications/export.ts';
import { approvedGrantComments } from '../applications/grant-text.ts';
import { collect } from '../option-values.ts';
import { done, EXIT, type Outcome } from '../outcome.ts';
import { type Invocation, type Subcommand, subcommands } from '../register.ts';
import { facts, lineList, oneLine, type Paint, section, table } from '../terminal.ts';
import { timeText } from '../words.ts';
import { objectionToRefusing } from './consumer-group.ts';
import { requests } from './requests.ts';

const healthText = (paint: Paint, { health, alerts }: ApplicationSummary): string =>
  openTable(
    { healthy: paint.good, warning: paint.warning, critical: paint.bad, unknown: paint.quiet },
    () => paint.warning,
  )[health](alerts.length === 0 ? health : `${health}: ${alerts.join(', ')}`);

type Policy = { readonly requiresApplication: boolean; readonly requiresApproval?: true | undefined };

const policyText = ({ requiresApplication, requiresApproval }: Policy): string =>
  requiresApplication
    ? `new topics and consumer groups need an application: only 'pollux apply' creates them${requiresApproval ? ", and an owner's new topic needs an operator's approval" : ''}`
    : 'topics and consumer groups may be created without an application';

const about = (application: string, cluster: string) => ({ parameters: { application }, query: { cluster } });

const list: Subcommand = (register) =>
  register(
    new Command('list')
      .description('list the applications of all clusters, the least healthy first')
      .option('--owner <team>', 'list only the applications that this team owns')
      .option('--business-line <name>', 'list only the applications of this business line'),
    async ({ ask, paint }, { options }) => {
      const answer = await ask('asking for the applications', 'applicationList', { query: options });
      const rows = answer.applications.map((one) => [
        `${one.cluster}/${one.name}`,
        one.class,
        one.owner,
        one.businessLine,
        String(one.topicCount),
        String(one.consumerGroupCount),
        healthText(paint, one),
      ]);
      const head = ['APPLICATION', 'CLASS', 'OWNER', 'BUSINESS LINE', 'TOPICS', 'CONSUMER GROUPS', 'HEALTH'];
      const listed =
        rows.length === 0 ? "no applications; 'pollux apply FILE' creates one" : table(paint, head, rows);
      return done(answer, answer.requiresApplication ? `${listed}\n\n${policyText(answer)}` : listed);
    },
  );

const show: Subcommand = (register) =>
  register(
    new Command('show').description("show an application's health and declaration").argument('<application>'),
    async ({ ask, cluster, paint }, { positionals: [name] }) => {
      const answer = await ask(`asking for ${name}`, 'applicationGet', about(name, cluster));
      const head = facts([
        ['application', `${cluster}/${name}`],
        ['health', healthText(paint, answer)],
        ['last changed', timeText(answer.appliedWallMs)],
        ['backlogs', commandLine('flows', [], { application: name, cluster })],
      ]);
      const file = applicationText(answer.declaration) + approvedGrantComments(answer.approvedGrants);
      return done(answer, `${head}\n${section(paint, 'DECLARATION', file)}`);
    },
  );

const exportCommand: Subcommand = (register) =>
  register(
    new Command('export')
      .description(
        "print an application's YAML file, or draft the file of a new application from unowned topics and consumer groups",
      )
      .argument('<application>')
      .option(
        '--topic <name>',
        "add the unowned topics that match this name, or a pattern such as 'hotel_*', to the file, repeatable",
        collect(String),
      )
      .option(
        '--consumer-group <name>',
        'add the unowned consumer groups that match this name or pattern to the file, repeatable',
        collect(String),
      )
      .option(
        '--unowned',
        "add all of the cluster's topics and consumer groups that no application owns to the file",
      )
      .option('--owner <team>', 'the owner to write into the file')
      .option('--contact <text>', "the owner's contact to write into the file, such as an e-mail address")
      .addOption(
        new Option(
          '--class <class>',
          "the application's importance, where S1 is the highest; a new application gets S3 by default",
        ).choices(SERVICE_CLASSES),
      ),
    (invocation, { positionals: [name], options }) => exportFile(invocation, name, options),
  );

const remove: Subcommand = (register) =>
  register(
    new Command('remove')
      .description(
        'remove an application; its topics and consumer groups stay, and the topics keep their grants',
      )
      .argument('<application>')
      .option('--plan', "only show who could use the application's topics after the removal"),
    async ({ ask, cluster }, { positionals: [name], options }) => {
      if (options.plan) {
        const plan = await ask('making the plan', 'applicationRemovalPlan', about(name, cluster));
        const head = `would remove application ${cluster}/${name}; its topics and consumer groups would stay`;
        return done(plan, lineList([head, ...plan.notes]));
      }
      const answer = await ask(`removing ${name}`, 'applicationRemove', about(name, cluster));
      const text = `removed application ${cluster}/${name}; its topics and consumer groups stay, and 'pollux application unowned' lists them`;
      return done(answer, lineList([text, ...(answer.notes ?? [])]));
    },
  );

const USERS_SHOWN = 3;
const usersText = (names: readonly string[] | undefined): string =>
  names === undefined ? '-' : firstNames(names, USERS_SHOWN);

const unowned: Subcommand = (register) =>
  register(
    new Command('unowned').description(
      'list the topics and consumer groups of all clusters that have no application',
    ),
    async ({ ask, paint }) => {
      const answer = await ask('asking the brokers', 'unownedList', {});
      const { topics, consumerGroups, leftOff, problems } = answer;
      const cellsOf = ({
        cluster,
        declaration,
        source,
        owner,
      }: (typeof topics | typeof consumerGroups)[number]): string[] => [
        `${cluster}/${declaration.name}`,
        source === 'declared' ? 'declared' : 'only on the brokers',
        owner,
      ];
      const byName = byText(([, name = '']: string[]) => name);
      const rows = [
        ...topics
          .map((one) => ['topic', ...cellsOf(one), usersText(one.writers), usersText(one.readers)])
          .sort(byName),
        ...consumerGroups.map((one) => ['consumer group', ...cellsOf(one), '', '']).sort(byName),
      ];
      const next =
        "'pollux application export APPLICATION --topic TOPIC --consumer-group GROUP' writes a file that adopts them; * in a name matches any text";
      const listed = `${table(paint, ['KIND', 'NAME', 'SOURCE', 'NOTED OWNER', 'WRITTEN BY', 'READ BY'], rows)}\n${leftOff > 0 ? `and ${leftOff} more\n` : ''}\n${next}`;
      if (problems.length === 0)
        return done(answer, rows.length > 0 ? listed : 'every topic and consumer group has an application');
      const text = lineList([
        'pollux: the list may be incomplete',
        ...problems.map((problem) => `  ${problem}`),
      ]);
      return { exit: EXIT.refused, json: answer, text, ...(rows.length > 0 && { shown: listed }) };
    },
  );

async function setPolicy({ ask }: Invocation, body: Policy): Promise<Outcome> {
  const answer = await ask('changing the policy', 'applicationPolicySet', { body });
  return done(answer, policyText(body));
}

const requireApplication: Subcommand = (register) =>
  register(
    new Command('require')
      .description('refuse new topics and consumer groups that no application declares, in all clusters')
      .option(
        '--approval',
        "also require an operator's approval for each topic that an application's owner creates",
      )
      .option(
        '--force',
        'proceed even if undeclared consumer groups are reading from Redis Streams; those groups then stop reading',
      ),
    async (invocation, { options: { force, approval } }) =>
      (force ? null : await objectionToRefusing(invocation)) ??
      setPolicy(invocation, { requiresApplication: true, requiresApproval: approval }),
  );

const allow: Subcommand = (register) =>
  register(
    new Command('allow').description(
      "undo 'require': allow new topics and consumer groups that no application declares",
    ),
    (invocation) => setPolicy(invocation, { requiresApplication: false }),
  );

const webhookSecret: Subcommand = (register) =>
  register(
    new Command('webhook-secret')
      .description("print the secret with which a receiver verifies the calls of an application's webhook")
      .argument('<application>'),
    async ({ ask, cluster }, { positionals: [name] }) => {
      const answer = await ask('asking for the secret', 'webhookSecret', about(name, cluster));
      return done(answer, answer.secret);
    },
  );

const webhookTest: Subcommand = (register) =>
  register(
    new Command('webhook-test')
      .description(
        "send a test message to an application's webhook, or to the operators' webhook if you name no application",
      )
      .argument('[application]'),
    async ({ ask, cluster }, { positionals: [application] }) => {
      const answer = await ask('sending a test message', 'webhookTest', {
        query: { cluster },
        body: { application },
      });
      if (answer.failure !== null)
        return {
          ...done(
            answer,
            `The test message in the format ${answer.format} was not accepted: ${oneLine(answer.failure)}.`,
          ),
          exit: EXIT.refused,
        };
      return done(answer, `${answer.host} has accepted a test message in the format ${answer.format}.`);
    },
  );

const schema: Subcommand = (register) =>
  register(
    new Command('schema').description("print the JSON Schema of an application's file, for editors"),
    async () => {
      const json = (await import('../../contract/application-file.ts')).applicationJsonSchema();
      return done(json, JSON.stringify(json, null, 2));
    },
  );

export const application = subcommands(
  list,
  show,
  exportCommand,
  remove,
  unowned,
  requests,
  requireApplication,
  allow,
  webhookSecret,
  webhookTest,
  schema,
);
