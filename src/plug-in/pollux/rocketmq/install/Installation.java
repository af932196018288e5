package pollux.rocketmq.install;

import java.io.IOException;
import java.nio.file.Paths;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.plugin.BrokerAttachedPlugin;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.RemotingClient;
import org.apache.rocketmq.remoting.netty.NettyRemotingClient;
import org.apache.rocketmq.store.DefaultMessageStore;
import org.apache.rocketmq.store.MessageStore;
import org.apache.rocketmq.store.config.BrokerRole;
import org.apache.rocketmq.store.hook.PutMessageHook;
import org.apache.rocketmq.store.plugin.MessageStorePluginContext;
import pollux.rocketmq.answers.ConfirmedAnswers;
import pollux.rocketmq.answers.RefusedRequests;
import pollux.rocketmq.answers.TopicDeletion;
import pollux.rocketmq.comparison.MasterComparison;
import pollux.rocketmq.comparison.OwnFault;
import pollux.rocketmq.comparison.ReadCheck;
import pollux.rocketmq.consumers.ConsumerPositions;
import pollux.rocketmq.consumers.GroupMembers;
import pollux.rocketmq.consumers.OffsetQueries;
import pollux.rocketmq.consumers.RefusedRetries;
import pollux.rocketmq.handover.Handover;
import pollux.rocketmq.membership.SlaveConnections;
import pollux.rocketmq.metadata.AclEdits;
import pollux.rocketmq.metadata.AclFeed;
import pollux.rocketmq.metadata.BrokerAcl;
import pollux.rocketmq.metadata.MetadataFeed;
import pollux.rocketmq.progress.OffsetFeed;
import pollux.rocketmq.redelivery.DiskRoom;
import pollux.rocketmq.redelivery.Redeliveries;
import pollux.rocketmq.redelivery.RedeliveryBridge;
import pollux.rocketmq.redelivery.ReviveService;
import pollux.rocketmq.redelivery.RollbackCheck;
import pollux.rocketmq.redelivery.TransactionCheckAbort;
import pollux.rocketmq.release.PrivateFields;
import pollux.rocketmq.release.Requirements;
import pollux.rocketmq.release.ServiceThreads;
import pollux.rocketmq.role.ConsentHAService;
import pollux.rocketmq.role.ControllerLink;
import pollux.rocketmq.role.FencingReplicasManager;
import pollux.rocketmq.role.Following;
import pollux.rocketmq.sends.ClientSends;
import pollux.rocketmq.sends.WriteGate;
import pollux.rocketmq.status.RequestMarks;
import pollux.rocketmq.status.StatusReport;
import pollux.rocketmq.store.BrokerStore;
import pollux.rocketmq.store.LogTail;
import pollux.rocketmq.store.Recovery;
import pollux.rocketmq.support.BrokerLog;
import pollux.rocketmq.timers.Timers;

/**
 * Puts the plug-in's classes into a starting broker, and starts and stops them with it.
 *
 * <p>Invariant: a broker that names the plug-in runs with all of it, or does not start.
 */
public final class Installation implements BrokerAttachedPlugin {
  public final BrokerController broker;
  private final MessageStore store;
  private final WriteGate gate = new WriteGate();
  private final ClientSends clientSends = new ClientSends();
  private final SlaveConnections slaves = new SlaveConnections();
  private final BrokerStore brokerStore;
  private final Timers timers;
  private final ConsentHAService replication;
  private final OffsetFeed offsets;
  private final MasterComparison comparison;
  private final MetadataFeed metadata;
  private final BrokerAcl acl;
  private final AclFeed aclFeed;
  private final TopicDeletion topicDeletion;
  private final StatusReport status;
  private final Recovery recovery;
  private RemotingClient client;
  private ControllerLink link;
  private volatile Handover handover;
  private boolean interceptsRequests;

  private Installation(BrokerController broker, MessageStore store) throws IOException {
    this.broker = broker;
    this.store = store;
    DefaultMessageStore stockStore = (DefaultMessageStore) store.getCommitLog().getMessageStore();
    LogTail tail = new LogTail(stockStore, () -> PrivateFields.dispatcherOf(stockStore));
    brokerStore = new BrokerStore(stockStore, tail, broker.getTopicConfigManager().getTopicConfigTable(), this::onTopicCleared);
    OwnFault fault = new OwnFault(Paths.get(store.getMessageStoreConfig().getStorePathRootDir()));
    timers = new Timers(broker, brokerStore);
    acl = BrokerAcl.of(broker);
    replication = new ConsentHAService(broker, slaves, gate, brokerStore, fault, clientSends, timers, acl);
    aclFeed = new AclFeed(acl, replication, slaves);
    offsets = new OffsetFeed(broker, replication, slaves, () -> aclFeed.addVersionTo(MetadataFeed.versionOf(broker)));
    topicDeletion = new TopicDeletion(broker, replication, offsets, brokerStore);
    metadata = new MetadataFeed(broker, replication, slaves);
    ReadCheck readCheck = new ReadCheck(broker, brokerStore);
    comparison = new MasterComparison(replication, slaves, brokerStore, fault, readCheck, replication::updateConfirmOffsetWhenSlaveAck);
    status = new StatusReport(replication, brokerStore, fault, readCheck);
    recovery = new Recovery(stockStore, brokerStore.queues);
  }

  /** Whether the broker is a replaced master that forwards its clients' sends. */
  public boolean forwardsSends() {
    return handover != null && handover.forwardsSends();
  }

  /** Whether the broker may be getting the sends that a handover has held. */
  public boolean isNewMaster() {
    return handover != null && handover.isNewMaster();
  }

  private void onTopicCleared(String topic) {
    Following following = replication.following();
    if (following != null) following.offsets.forgetTopic(topic);
  }

  /** The first step, while the broker builds its store. */
  public static Installation begin(MessageStorePluginContext context, MessageStore store, Class<?> plugIn) {
    try {
      Requirements.checkShape(Installation.class);
      BrokerController broker = PrivateFields.brokerOf(context);
      Requirements.checkRelease(broker);
      Requirements.checkSettings(broker, plugIn);
      // The file may call this broker the master. Its timer store would then take up timers before it may deliver them.
      broker.getMessageStoreConfig().setBrokerRole(BrokerRole.SLAVE);
      Installation installation = new Installation(broker, store);
      PrivateFields.setHaService(store.getCommitLog().getMessageStore(), installation.replication);
      broker.getBrokerAttachedPlugins().add(installation);
      return installation;
    } catch (LinkageError missing) {
      throw Requirements.unfitRelease(missing.getClass() == LinkageError.class ? missing.getMessage() : missing.toString());
    } catch (IOException failure) {
      throw Requirements.unusableStore(failure);
    }
  }

  /** The second step, once the broker has loaded its store and has created its replicas manager and its hooks, and before it opens any port. */
  @Override
  public boolean load() {
    try {
      recovery.end();
    } catch (IOException failure) {
      throw Requirements.unusableStore(failure);
    }
    if (broker.getMessageStore() != store || store.getHaService() != replication) {
      throw Requirements.unfitRelease("the broker builds its store in another order");
    }
    broker.getReplicasManager().shutdown();
    connectToPeers();
    PrivateFields.setReplicasManager(broker, new FencingReplicasManager(broker, replication, handover, this::interceptRequests));

    DiskRoom diskRoom = new DiskRoom(store, replication, clientSends);
    Redeliveries redeliveries = new Redeliveries(broker, gate, diskRoom);
    PrivateFields.setEscapeBridge(broker, new RedeliveryBridge(broker, redeliveries));
    ReviveService.installIn(broker);
    timers.install(replication, diskRoom::wouldLose);
    ServiceThreads.checkNames(broker);
    brokerStore.failedWrites.watchThreads();
    addPutHooks(redeliveries, diskRoom);
    return true;
  }

  /** The plug-in has connections of its own, because a timeout closes a connection with all other requests on it. */
  private void connectToPeers() {
    List<RPCHook> requestHooks = ((NettyRemotingClient) broker.getBrokerOuterAPI().getRemotingClient()).getRPCHook();
    client = new NettyRemotingClient(broker.getNettyClientConfig());
    // These hooks sign a request with the broker's account.
    requestHooks.forEach(client::registerRPCHook);
    link = new ControllerLink(broker, replication, client);
    handover = new Handover(broker, replication, link, slaves.hosts, client);
    handover.delayStop(requestHooks);
    // The marks come first, because a later hook signs the request with all its fields.
    requestHooks.add(0, new RequestMarks(broker.getMessageStoreConfig(), status));
  }

  /** The store runs its hooks in the order of this list, and the first refusal ends the write. RocketMQ's own hooks are in it already. */
  private void addPutHooks(Redeliveries redeliveries, DiskRoom diskRoom) {
    List<PutMessageHook> hooks = store.getPutMessageHookList();
    // These two precede RocketMQ's hooks, which would refuse the write of a slave, or of a store that is full or busy.
    hooks.add(0, new TransactionCheckAbort(gate));
    hooks.add(1, redeliveries);
    // These two need the message as it will be stored. RocketMQ's hooks move a timer or a delayed message to another topic.
    hooks.add(topicDeletion);
    hooks.add(clientSends);
    // This one asks clientSends whose message it is.
    hooks.add(diskRoom);
    // The gate is last, because a master that steps down waits for every admitted send, and a later refusal would not report back.
    hooks.add(gate);
  }

  /** The third step. It cannot wait for {@link #start}, because the broker opens its ports before it starts its plug-ins. */
  private void interceptRequests() {
    new ConfirmedAnswers(replication, offsets, comparison, metadata).installIn(broker);
    new ConsumerPositions(broker, replication, offsets, brokerStore).install();
    new OffsetQueries(broker, replication).install();
    // It is installed after ConfirmedAnswers, so that it runs first and sees the retries that the broker rejects.
    new RefusedRetries().installIn(broker);
    GroupMembers.installIn(broker);
    topicDeletion.install();
    new RefusedRequests().installIn(broker);
    new AclEdits(acl, replication).installIn(broker);
    aclFeed.installIn(broker);
    new RollbackCheck(broker).install();
    clientSends.installIn(broker);
    status.installIn(broker);
    handover.interceptRequests();
    interceptsRequests = true;
  }

  @Override
  public void start() {
    if (!interceptsRequests) throw Requirements.unfitRelease("the broker starts its services in another order");
    offsets.start();
    comparison.start();
    client.start();
    link.start();
    BrokerLog.LOG.info("pollux: the plug-in runs. As a master, this broker drops a slave only with the controller's consent.");
  }

  @Override
  public void shutdown() {
    if (handover != null) {
      handover.shutdown();
      link.shutdown();
      client.shutdown();
    }
    offsets.shutdown();
    metadata.shutdown();
    aclFeed.shutdown();
    comparison.shutdown();
  }

  @Override
  public String pluginName() {
    return "pollux";
  }

  @Override
  public void syncMetadata() {}

  @Override
  public void syncMetadataReverse(String brokerAddress) {}

  @Override
  public void buildRuntimeInfo(Map<String, String> runtimeInfo) {}

  @Override
  public void statusChanged(boolean isMaster) {}
}
