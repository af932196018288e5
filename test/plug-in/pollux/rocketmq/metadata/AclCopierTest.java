package pollux.rocketmq.metadata;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AclCopierTest {
  private MemoryAcl master;
  private MemoryAcl slave;
  private AclFeed feed;
  private AclCopier copier;
  private boolean hasFormerJar;
  private boolean refuses;
  private long connection = 1;
  private int requests;

  @BeforeEach
  void follow(@TempDir Path folder) throws Exception {
    master = new MemoryAcl(folder, "master");
    slave = new MemoryAcl(folder, "slave");
    master.set("shop", "first", "Pub");
    feed = new AclFeed(master.acl, null, null);
    copier = copierOf(slave.acl);
  }

  private AclCopier copierOf(BrokerAcl acl) {
    return new AclCopier(acl, "master", this::fetch, () -> hasFormerJar ? "topics" : feed.addVersionTo("topics"), () -> connection);
  }

  private AclSnapshot fetch() throws Exception {
    requests++;
    if (refuses) throw new IllegalStateException("no permission");
    return master.sent();
  }

  @Test
  void eachConnectionWaitsForACopy() throws Exception {
    for (; connection <= 2; connection++) {
      assertFalse(copier.isReady());
      copier.copyIfChanged();
      assertTrue(copier.isReady());
    }
  }

  @Test
  void onlyAChangeCausesARequest() throws Exception {
    copier.copyIfChanged();
    copier.copyIfChanged();
    master.set("shop", "second", "Pub");
    copier.copyIfChanged();
    assertEquals(2, requests);
    assertEquals(Map.of("shop", "second"), slave.users.rows);
  }

  @Test
  void anEditAtOnlyTheSlaveIsUndone() throws Exception {
    copier.copyIfChanged();
    slave.set("shop", "mistyped", "Pub");
    assertFalse(copier.copyIfChanged());
    slave.nowMs += BrokerAcl.EDIT_PROTECTED_MS;
    assertTrue(copier.copyIfChanged());
    assertEquals(Map.of("shop", "first"), slave.users.rows);
  }

  @Test
  void aMasterWithoutAFeedIsNotAsked() throws Exception {
    hasFormerJar = true;
    copier.copyIfChanged();
    assertTrue(copier.isReady());
    assertEquals(0, requests);
  }

  @Test
  void aSlaveWithoutALocalProviderDoesNotAsk() throws Exception {
    copier = copierOf(new BrokerAcl(null, null, slave.store, () -> 0));
    copier.copyIfChanged();
    assertTrue(copier.isReady());
    assertEquals(0, requests);
  }

  @Test
  void aRefusedSlaveJoinsInTheEndAndKeepsAsking() throws Exception {
    refuses = true;
    for (; connection <= 2; connection++) {
      for (int failures = 0; failures < AclCopier.MAX_FAILURES_BEFORE_JOINING; failures++) {
        assertFalse(copier.isReady());
        assertThrows(IllegalStateException.class, copier::copyIfChanged);
      }
      assertTrue(copier.isReady());
    }
    refuses = false;
    copier.copyIfChanged();
    assertEquals(master.users.rows, slave.users.rows);
  }

  @Test
  void aPromotedSlaveTakesNothingMore() throws Exception {
    copier.stop();
    copier.copyIfChanged();
    assertEquals(Map.of(), slave.users.rows);
  }
}
