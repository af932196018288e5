package pollux.rocketmq.requests;

import io.netty.channel.ChannelHandlerContext;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.common.Pair;
import org.apache.rocketmq.remoting.RemotingServer;
import org.apache.rocketmq.remoting.netty.NettyRequestProcessor;
import org.apache.rocketmq.remoting.netty.RequestTask;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

/** Puts code of the plug-in in front of the broker's processors. The broker's ACL has checked a request before that code runs. */
public final class Processors {
  /** RocketMQ's own processor of a request, and the threads that run it. */
  public static final class Stock {
    public final NettyRequestProcessor processor;
    public final ExecutorService threads;

    private Stock(NettyRequestProcessor processor, ExecutorService threads) {
      this.processor = processor;
      this.threads = threads;
    }
  }

  public interface Interceptor {
    /** Returns the answer, or null if the answer follows later or never. */
    RemotingCommand intercept(ChannelHandlerContext connection, RemotingCommand request, Stock stock) throws Exception;

    /** Whether this interceptor also gets the requests that the processor rejects. Otherwise the broker answers them with SYSTEM_BUSY. */
    default boolean handlesRejections() {
      return false;
    }

    /** The threads that run this interceptor, and the requests that it resumes. */
    default ExecutorService threadsInPlaceOf(ExecutorService stockThreads) {
      return stockThreads;
    }
  }

  private Processors() {}

  /** The broker serves the same requests at two ports. */
  public static void intercept(BrokerController broker, Interceptor interceptor, int... codes) {
    for (int code : codes) {
      intercept(broker.getRemotingServer(), interceptor, code);
      intercept(broker.getFastRemotingServer(), interceptor, code);
    }
  }

  /** Runs {@code then} on the threads of a request that has waited, and sends its answer. */
  public static void resume(ChannelHandlerContext connection, RemotingCommand request, Stock stock, Interceptor then) {
    HeldAnswer held = new HeldAnswer(connection, request);
    Runnable resumed = () -> {
      try {
        RemotingCommand answer = then.intercept(connection, request, stock);
        if (answer != null) held.send(answer);
      } catch (Exception failure) {
        held.refuse("The request has failed: " + failure);
      }
    };
    try {
      stock.threads.submit(new RequestTask(resumed, connection.channel(), request));
    } catch (RejectedExecutionException overloaded) {
      held.refuse("The broker is overloaded.");
    }
  }

  /** The text of a request's field, or null. */
  public static String fieldOf(RemotingCommand command, String name) {
    return command.getExtFields() == null ? null : command.getExtFields().get(name);
  }

  /** The number in a request's field, or -1. The broker's own processor refuses a request with a bad field. */
  public static long numberOf(RemotingCommand command, String name) {
    String text = fieldOf(command, name);
    try {
      return text == null ? -1 : Long.parseLong(text);
    } catch (NumberFormatException noNumber) {
      return -1;
    }
  }

  private static void intercept(RemotingServer server, Interceptor interceptor, int code) {
    Pair<NettyRequestProcessor, ExecutorService> registered = server.getProcessorPair(code);
    if (registered == null) registered = server.getDefaultProcessorPair();
    Stock stock = new Stock(registered.getObject1(), interceptor.threadsInPlaceOf(registered.getObject2()));
    server.registerProcessor(code, new NettyRequestProcessor() {
      @Override
      public RemotingCommand processRequest(ChannelHandlerContext connection, RemotingCommand request) throws Exception {
        return interceptor.intercept(connection, request, stock);
      }

      @Override
      public boolean rejectRequest() {
        return !interceptor.handlesRejections() && stock.processor.rejectRequest();
      }
    }, stock.threads);
  }
}
