/** The one rule against two declarations that occupy the same name at a broker. */
import { unreachable } from '../../primitives/assert.ts';
import { KINDS } from '../../primitives/broker-kinds.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../primitives/steps.ts';
import { applicationKey } from '../applications/application.ts';
import { isApplyCommand } from '../applications/transaction.ts';
import type { Command } from '../command.ts';
import { allowedNameCollisions } from '../earlier/rules.ts';
import type { MetadataState } from '../state.ts';
import { Declarations, type DeclaredOccupant, type Namespace, namespacesOf } from './declarations.ts';
import { isSameOccupant, NAMING, namesOf, possibleOccupantsOf } from './occupants.ts';

/** An occupant with one of its names. */
type Claim = { readonly occupant: DeclaredOccupant; readonly name: string };

type Collision = Claim & {
  readonly namespace: Namespace;
  readonly other: Claim;
  /** Says who collides with whom, in whole sentences. */
  readonly text: string;
};

/** The work of checking one occupant, which takes a few dozen look-ups. */
const OCCUPANT_WORK_BYTES = 32 * VALUE_WORK_BYTES;

function occupantText(occupant: DeclaredOccupant): string {
  switch (occupant.kind) {
    case 'topic':
      return `topic ${occupant.cluster}/${occupant.topic}`;
    case 'consumerGroup':
      return `consumer group ${occupant.cluster}/${occupant.group}`;
    case 'subscription':
      return `consumer group ${occupant.cluster}/${occupant.group} with topic ${occupant.topic}`;
    case 'system':
      return 'a system topic';
    default:
      return unreachable(occupant);
  }
}

/**
 * Whether the occupant is a topic that was declared to give access to the other occupant's topic, for example to tail a
 * group's dead letters. The other's application may do that. So may an operator, whose topic has no application.
 */
function isAliasOf(view: Declarations, occupant: DeclaredOccupant, other: DeclaredOccupant): boolean {
  if (occupant.kind !== 'topic') return false;
  const owner = view.ownerOf(occupant);
  const otherOwner = view.ownerOf(other);
  return owner === null || (otherOwner !== null && applicationKey(owner) === applicationKey(otherOwner));
}

/** Whether both are one consumer group, declared in two clusters by an operator or by one application's environments. */
function isSameGroup(view: Declarations, one: DeclaredOccupant, other: DeclaredOccupant): boolean {
  if (!('group' in one && 'group' in other) || one.group !== other.group) return false;
  const owner = view.ownerOf(one);
  const otherOwner = view.ownerOf(other);
  return owner === null || otherOwner === null || owner.name === otherOwner.name;
}

/** Whether two claims to one name, or to two spellings of it, are both declared and must not be. */
function collide(view: Declarations, namespace: Namespace, claim: Claim, otherClaim: Claim): boolean {
  const one = claim.occupant;
  const other = otherClaim.occupant;
  if (!view.existsIn(namespace, other) || !view.existsIn(namespace, one)) return false;
  if (claim.name !== otherClaim.name) return true;
  return !isAliasOf(view, one, other) && !isAliasOf(view, other, one) && !isSameGroup(view, one, other);
}

function collisionText(view: Declarations, { kind }: Namespace, one: Claim, other: Claim): string {
  const textOf = ({ occupant }: Claim): string => {
    const owner = view.ownerOf(occupant);
    return occupantText(occupant) + (owner === null ? '' : ` (application ${owner.name})`);
  };
  const { title } = KINDS[kind];
  const both = `${textOf(one)} and ${textOf(other)}`;
  return one.name === other.name
    ? `On ${title}, ${both} both need the topic ${one.name}, through which one can get the other's messages.`
    : `On ${title}, ${both} need the topics ${one.name} and ${other.name}, of which ${title} allows only one.`;
}

/** The declared occupants of a name, apart from `own`. Plain loops, because a large apply gets here very often. */
function rivalsFor(view: Declarations, namespace: Namespace, name: string, own: DeclaredOccupant): Claim[] {
  const claims: Claim[] = [];
  for (const occupant of possibleOccupantsOf(namespace.kind, name)) {
    for (const cluster of namespace.clusters) {
      if (cluster === own.cluster && isSameOccupant(occupant, own)) continue;
      if (view.has(namespace, cluster, occupant)) claims.push({ name, occupant: { ...occupant, cluster } });
    }
  }
  return claims;
}

function collisionsOf(view: Declarations, namespace: Namespace, occupant: DeclaredOccupant): Collision[] {
  const collisions: Collision[] = [];
  for (const name of namesOf(namespace.kind, occupant)) {
    const claim = { occupant, name };
    for (const spelling of NAMING[namespace.kind].spellingsOf(name))
      for (const other of rivalsFor(view, namespace, spelling, occupant))
        if (collide(view, namespace, claim, other))
          collisions.push({ ...claim, namespace, other, text: collisionText(view, namespace, claim, other) });
  }
  return collisions;
}

/**
 * Refuses commands that would add a collision. One that the tier already holds refuses nothing. `fieldOf` gives the
 * place of an occupant in the request.
 */
export function checkBrokerNames(
  state: MetadataState,
  commands: readonly Command[],
  fieldOf?: (occupant: DeclaredOccupant) => string,
): Result<null> {
  const after = new Declarations(state, commands);
  if (!after.hasChanges) return accepted(null);
  const before = new Declarations(state);
  for (const namespace of namespacesOf(state)) {
    for (const occupant of after.affectedIn(namespace)) {
      const added = collisionsOf(after, namespace, occupant).find(
        (collision) => !collide(before, namespace, collision, collision.other),
      );
      if (added === undefined) continue;
      const why = `${added.text} Choose another name for the topic or the consumer group.`;
      return refused('duplicateName', why, fieldOf && { field: fieldOf(occupant) });
    }
  }
  return accepted(null);
}

/** The rule as the state machine runs it, which also decides between two changes that were planned at the same time. */
export function checkCommittedNames(state: MetadataState, command: Command): Result<null> {
  const isChecked =
    command.type === 'application.transaction' ? !command.allowsCollisions : isApplyCommand(command);
  return isChecked && !allowedNameCollisions(state) ? checkBrokerNames(state, [command]) : accepted(null);
}

/** Exempts a step of a restore from the rule. */
export const allowingCollisions = (command: Command): Command =>
  isApplyCommand(command)
    ? { type: 'application.transaction', commands: [command], allowsCollisions: true }
    : command;

/** Native RocketMQ topics are left out. Two of them cannot collide, so each collision is found from its other side. */
function* occupantsOf({ consumerGroups, topics }: MetadataState): Generator<DeclaredOccupant> {
  for (const { cluster, name: group, topics: read = [] } of consumerGroups.values()) {
    yield { kind: 'consumerGroup', cluster, group };
    for (const topic of read) yield { kind: 'subscription', cluster, group, topic };
  }
  for (const { cluster, name: topic } of topics.values()) yield { kind: 'topic', cluster, topic };
}

/**
 * Finds up to `limit` pairs of occupants that collide. They come from an earlier release, from a restore, or from
 * brokers that were added after the declarations.
 */
export function* heldCollisions(state: MetadataState, limit: number): Steps<Collision[]> {
  const view = new Declarations(state);
  const byPair = new Map<string, Collision>();
  const namespaces = namespacesOf(state);
  for (const occupant of namespaces.length === 0 ? [] : occupantsOf(state)) {
    yield OCCUPANT_WORK_BYTES;
    const collisions = namespaces
      .filter((namespace) => view.existsIn(namespace, occupant))
      .flatMap((namespace) => collisionsOf(view, namespace, occupant));
    for (const collision of collisions) {
      const pair = [occupant, collision.other.occupant].map(occupantText).sort().join();
      if (!byPair.has(pair) && byPair.size < limit) byPair.set(pair, collision);
    }
  }
  return [...byPair.values()];
}
