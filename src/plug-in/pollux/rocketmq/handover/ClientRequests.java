package pollux.rocketmq.handover;

import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.ExecutorService;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import pollux.rocketmq.handover.Routing.Route;
import pollux.rocketmq.handover.Routing.Standing;
import pollux.rocketmq.requests.ClientLibrary;
import pollux.rocketmq.requests.HeldAnswer;
import pollux.rocketmq.requests.Processors;
import pollux.rocketmq.support.Clock;

/**
 * Applies {@link Routing} to clients' requests. No push reaches a client, so it sends to a replaced master until its next poll of the routes.
 *
 * <p>Invariant: a replaced master never answers a forwarded request itself, except with an error.
 */
final class ClientRequests {
  private final BrokerController broker;
  private final Standings standings;
  private final SendHold hold;
  private final Forwarder forwarder;
  private final RecentClients recentClients;
  private final HeldRequests held = new HeldRequests(this::release);

  ClientRequests(BrokerController broker, Standings standings, SendHold hold, Forwarder forwarder, RecentClients recentClients) {
    this.broker = broker;
    this.standings = standings;
    this.hold = hold;
    this.forwarder = forwarder;
    this.recentClients = recentClients;
  }

  void install() {
    for (RequestKind kind : RequestKind.values()) {
      Processors.intercept(broker, new Processors.Interceptor() {
        @Override
        public RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand command, Processors.Stock stock) throws Exception {
          return receive(new ClientRequest(kind, connection, command, stock, Clock.monotonicMs()));
        }

        /** A master whose store is busy has to reject a send before it waits in a queue. */
        @Override
        public boolean handlesRejections() {
          return !standings.isMaster();
        }

        @Override
        public ExecutorService threadsInPlaceOf(ExecutorService stockThreads) {
          return new PatientThreads(stockThreads, standings::isRoleChanging);
        }
      }, kind.codes);
    }
    held.start();
  }

  void shutdown() {
    held.stop();
  }

  private RemotingCommand receive(ClientRequest request) throws Exception {
    if (isMeantForThisBroker(request)) return serveHere(request);
    if (request.kind == RequestKind.SEND) recentClients.noteSend(request.connection.channel(), request.command, request.arrivedMs);
    return serve(request);
  }

  /** The nodes commit offsets at slaves, and slaves that are readable serve pulls from their own copies. */
  private boolean isMeantForThisBroker(ClientRequest request) {
    if (request.forwardedInEpoch > 0) return false;
    if (request.kind == RequestKind.PULL) return broker.getBrokerConfig().isSlaveReadEnable();
    return request.command.getCode() == RequestCode.UPDATE_CONSUMER_OFFSET && ClientLibrary.awaitsAnswer(request.command);
  }

  private RemotingCommand serve(ClientRequest request) throws Exception {
    // The write is counted before the hold is looked at, so that the drain cannot miss it.
    if (request.kind.writesToLog) hold.writeBegins();
    try {
      if (routeOf(request) != Route.HERE && held.add(request)) return null;
      return serveHere(request);
    } finally {
      if (request.kind.writesToLog) hold.writeEnds();
    }
  }

  private static RemotingCommand serveHere(ClientRequest request) throws Exception {
    // A changed request has no valid signature any more, so only the broker that serves it may change it.
    if (request.forwardedBy != null) {
      LongPolls.shorten(request.command);
      if (request.forwardedBy.subscription != null) request.forwardedBy.subscription.addToPull(request.command);
    }
    if (!request.stock.processor.rejectRequest()) return request.stock.processor.processRequest(request.connection, request.command);
    return RemotingCommand.createResponseCommand(ResponseCode.SYSTEM_BUSY, "pollux: This broker is a slave, or its store is busy.");
  }

  private Route routeOf(ClientRequest request) {
    Standing standing = standings.current();
    if (standing == Standing.MASTER) return Route.HERE;
    boolean hasTriedSuccessor = standing == Standing.REPLACED && request.forwardedInEpoch >= standings.successor().epoch;
    return Routing.of(request.kind, standing, Clock.monotonicMs() - request.arrivedMs, request.forwardedBy != null, hasTriedSuccessor);
  }

  /** Returns false if the request has to be held further. */
  private boolean release(ClientRequest request) {
    Route route = routeOf(request);
    if (route == Route.HERE) Processors.resume(request.connection, request.command, request.stock, (connection, command, stock) -> serve(request));
    if (route == Route.FORWARD) forward(request);
    return route != Route.HOLD;
  }

  private Subscription subscriptionOf(ClientRequest request) {
    if (request.kind != RequestKind.PULL) return null;
    return request.forwardedBy != null ? request.forwardedBy.subscription : Subscription.of(request.command, broker.getConsumerManager());
  }

  private void forward(ClientRequest request) {
    Successor successor = standings.successor();
    // A Java client closes its connection when it gives a request up.
    if (!request.connection.channel().isActive() && ClientLibrary.awaitsAnswer(request.command)) return;
    request.forwardedInEpoch = successor.epoch;
    recentClients.forwardBegins();
    forwarder.forward(request, subscriptionOf(request), successor).whenComplete((done, failure) -> {
      recentClients.forwardEnds(Clock.monotonicMs());
      if (failure == null) return;
      // The successor may just be replaced itself.
      if (Clock.monotonicMs() - request.arrivedMs < Routing.LONGEST_HOLD_MS && held.add(request)) return;
      new HeldAnswer(request.connection, request.command).refuse("This broker is no longer the master, and its successor does not answer: " + failure);
    });
  }
}
