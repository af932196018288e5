package pollux.rocketmq.membership;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import pollux.rocketmq.membership.Membership.Fitness;

/**
 * Drives the plug-in's {@link Membership} through seeded faults. Proposals and answers are delayed, reordered and lost,
 * slaves lag, disconnect and differ, and the controller drops members by itself.
 */
final class MembershipWalk {
  private static final long MASTER = 1;
  private static final List<Long> SLAVES = List.of(2L, 3L, 4L);
  private static final int STEPS = 400;
  private static final long MAX_LAG_MS = 3_000;

  private final long seed;
  private final Random random;
  private final Membership master;
  private final Map<Long, Long> copied = new HashMap<>(Map.of(2L, 0L, 3L, 0L, 4L, 0L));
  private final Map<Long, Fitness> fitness = new HashMap<>(Map.of(2L, Fitness.FIT, 3L, Fitness.FIT, 4L, Fitness.UNPROVEN));
  /** The slaves whose last report to the master came with the verdict that they differ. */
  private final Set<Long> differing = new HashSet<>();
  private final List<Membership.Proposal> inFlight = new ArrayList<>();
  /** The controller's sync state sets. The index is the epoch. */
  private final List<Set<Long>> commits = new ArrayList<>(List.of(Set.of(MASTER)));
  private long logEnd;
  /** The highest offset that was acknowledged to a producer or shown to a consumer. */
  private long promised;
  private long nowMs;
  /** A probation outlasts most walks, so only some of them have any. */
  private boolean skipsProbations;

  MembershipWalk(long seed) {
    this.seed = seed;
    random = new Random(seed);
    master = new Membership(MASTER, () -> logEnd, offset -> promised = Math.max(promised, offset), () -> skipsProbations);
    learn(0);
  }

  void run() {
    skipsProbations = seed % 4 != 0;
    for (int step = 0; step < STEPS; step++) {
      randomStep(SLAVES.get(random.nextInt(SLAVES.size())));
      checkMembers();
    }
    skipsProbations = true;
    fitness.replaceAll((slave, former) -> Fitness.FIT);
    recover(SLAVES.subList(0, random.nextInt(SLAVES.size() + 1)));
  }

  private void randomStep(long slave) {
    switch (random.nextInt(13)) {
      case 0, 1 -> append();
      case 2, 3, 4 -> copy(slave, Math.max(copied.get(slave), logEnd - random.nextInt(3)));
      case 5 -> master.disconnected(slave);
      case 6 -> passTime(random.nextInt(1_500));
      case 7 -> propose();
      case 8, 9 -> {
        if (!inFlight.isEmpty()) decide(inFlight.remove(random.nextInt(inFlight.size())));
      }
      case 10 -> learn(Math.max(0, epoch() - random.nextInt(2)));
      case 11 -> fitness.put(slave, random.nextBoolean() ? Fitness.FIT : Fitness.values()[random.nextInt(3)]);
      default -> {
        Set<Long> fewer = new HashSet<>(members());
        if (random.nextInt(4) == 0 && fewer.remove(slave)) commits.add(fewer);
      }
    }
  }

  /** The other slaves stay silent. The living ones are always one message behind, as at a distance from a busy master. */
  private void recover(List<Long> living) {
    for (int round = 0; round < 100; round++) {
      inFlight.clear();
      append();
      for (long slave : living) copy(slave, logEnd - 1);
      passTime(100);
      propose();
      // The first proposals are lost, until the master has given up on the silent slaves.
      if (round >= 50) inFlight.forEach(this::decide);
      learn(epoch());
      checkMembers();
    }
    require(members().containsAll(living) && members().size() == living.size() + 1, "the set ends as " + members());
    require(master.confirmOffset() >= logEnd - 1, "the master still waits for " + master.awaited());
  }

  /** Some messages wait for no slave. The store shows those too, if the master is alone. */
  private void append() {
    logEnd++;
    if (random.nextBoolean()) master.appended(logEnd);
    if (master.awaited().size() == 1) promised = logEnd;
  }

  private void copy(long slave, long offset) {
    copied.put(slave, offset);
    boolean wasAwaited = master.awaited().contains(slave);
    master.acknowledged(slave, offset, fitness.get(slave), nowMs);
    boolean hasBegunToJoin = !wasAwaited && master.awaited().contains(slave);
    require(!hasBegunToJoin || fitness.get(slave) == Fitness.FIT, "a slave joins although no comparison has passed");
    if (fitness.get(slave) == Fitness.DIFFERS) differing.add(slave);
    else differing.remove(slave);
  }

  private void passTime(long ms) {
    nowMs += ms;
    master.checkLag(nowMs, MAX_LAG_MS);
  }

  private void propose() {
    Membership.Proposal proposal = master.propose(random.nextBoolean());
    if (proposal == null) return;
    inFlight.add(proposal);
    require(differing.stream().noneMatch(proposal.members::contains), "a differing slave is proposed");
  }

  private void decide(Membership.Proposal proposal) {
    if (proposal.baseEpoch == epoch()) commits.add(proposal.members);
  }

  private void learn(int epoch) {
    master.commit(commits.get(epoch), epoch, nowMs);
  }

  private int epoch() {
    return commits.size() - 1;
  }

  private Set<Long> members() {
    return commits.get(epoch());
  }

  /** The controller may elect any member at any time. */
  private void checkMembers() {
    for (long id : members()) require(id == MASTER || copied.get(id) >= promised, "a member lacks a confirmed message");
  }

  private void require(boolean holds, String otherwise) {
    assertTrue(holds, () -> "seed " + seed + ": " + otherwise);
  }
}
