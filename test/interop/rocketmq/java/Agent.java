import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/**
 * Everything that is done with RocketMQ's own libraries at one host: a line of words between tabs asks for it (a number,
 * a command, its parameters), a line of JSON with that number answers. What producers and consumers do is told by lines
 * of their own, with the time of the wall clock that all processes of a machine share.
 */
public final class Agent {
  private static final Map<String, Load> LOADS = new ConcurrentHashMap<>();
  private static final Map<String, RouteChaser> CHASERS = new ConcurrentHashMap<>();
  private static final Map<String, Receiver> RECEIVERS = new ConcurrentHashMap<>();

  public static void main(String[] parameters) throws Exception {
    String nameServers = parameters[0];
    ExecutorService workers = Executors.newCachedThreadPool();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    Say.line("{\"ready\":true}");
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.split("\t", -1);
      workers.execute(() -> answer(nameServers, words));
    }
    // Nobody is there to be told anything more.
    Runtime.getRuntime().halt(0);
  }

  private static void answer(String nameServers, String[] words) {
    String value;
    boolean ok = true;
    try {
      value = perform(nameServers, words[1], Arrays.copyOfRange(words, 2, words.length));
    } catch (Throwable error) {
      ok = false;
      String cause = error.getCause() == null ? "" : " (" + error.getCause() + ")";
      value = Say.text(error.getClass().getSimpleName() + ": " + error.getMessage() + cause);
    }
    Say.line("{\"answer\":" + words[0] + ",\"ok\":" + ok + ",\"value\":" + value + "}");
  }

  /** The answer in JSON. */
  private static String perform(String nameServers, String command, String[] of) throws Exception {
    switch (command) {
      case "produce":
        LOADS.put(of[0], new Load(nameServers, of[0], of[1], Long.parseLong(of[2])));
        return "null";
      case "chase":
        CHASERS.put(of[0], new RouteChaser(of[3], of[0], of[1], Long.parseLong(of[2])));
        return "null";
      case "endChase":
        CHASERS.remove(of[0]).halt();
        return "null";
      case "rest":
        LOADS.get(of[0]).rest();
        return "null";
      case "goOn":
        LOADS.get(of[0]).goOn();
        return "null";
      case "halt":
        return Long.toString(LOADS.remove(of[0]).halt());
      case "send":
        return Load.sendSome(nameServers, of[0], of[1], Integer.parseInt(of[2]), Integer.parseInt(of[3]), 0);
      case "delayed":
        return Load.sendSome(nameServers, of[0], of[1], Integer.parseInt(of[2]), 1, Integer.parseInt(of[3]));
      case "consume":
        RECEIVERS.put(of[0], new Receiver(nameServers, of[0], "gets-" + of[0], of[1], of[2], "stock", "agent"));
        return "null";
      case "join":
        RECEIVERS.put(of[0], new Receiver(nameServers, of[0], of[1], of[2], of[3], of[4], of[5]));
        return Say.text(RECEIVERS.get(of[0]).clientId());
      case "close":
        RECEIVERS.remove(of[0]).close();
        return "null";
      case "start":
        return Restarting.start(nameServers, of);
      case "stop":
        Restarting.stop(of[0]);
        return "null";
      case "workload":
        return Workload.perform(nameServers, of);
      case "tracked":
        return Tracked.perform(nameServers, of);
      case "features":
        return Features.perform(nameServers, of);
      case "mixture":
        return Mixture.perform(nameServers, of);
      case "defaults":
        return DefaultClients.perform(nameServers, of);
      case "flood":
        return Flood.perform(nameServers, of);
      case "throughput":
        return Throughput.perform(nameServers, of);
      case "witness":
        return Witness.perform(nameServers, of);
      case "soak":
        return Soak.perform(nameServers, of);
      case "held":
        return HeldConsumer.perform(nameServers, of);
      case "transactions":
        return OpenTransactions.perform(nameServers, of);
      case "read":
        return Reading.all(nameServers, of[0]);
      case "mqadmin":
        return Say.text(Admin.command(of));
      case "state":
        return Admin.state(of[0], of[1]);
      case "controller":
        return Admin.controller(of[0]);
      case "route":
        return Admin.route(of[0], of[1]);
      case "hasTopic":
        return Admin.hasTopic(nameServers, of[0], of[1]);
      case "topicsVersion":
        return Admin.topicsVersion(nameServers, of[0]);
      case "value":
        return Admin.value(of[0], of[1], of[2]);
      default:
        throw new IllegalArgumentException(command);
    }
  }
}
