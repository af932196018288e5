import com.alibaba.csp.sentinel.Entry;
import com.alibaba.csp.sentinel.SphU;
import com.alibaba.csp.sentinel.Tracer;
import com.alibaba.csp.sentinel.node.Node;
import com.alibaba.csp.sentinel.slots.block.BlockException;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.alibaba.csp.sentinel.slots.block.flow.controller.WarmUpController;
import com.alibaba.csp.sentinel.util.TimeUtil;
import java.lang.reflect.Proxy;
import java.util.Collections;
import java.util.StringJoiner;

/**
 * A service with nothing but stock Alibaba Sentinel. It is called 100 times a second at the resource `pay`, and as often at
 * `recommend`, which always fails. After every 100 rounds it prints what has passed, and whether it still has the rule that
 * its own code sets. Its first line is Sentinel's own warm-up curve, for the target and the seconds in its parameters.
 */
public final class Service {
  private static final int ROUNDS_PER_SECOND = 100;

  public static void main(String[] parameters) throws Exception {
    System.out.println("curve " + new Curve(Integer.parseInt(parameters[0]), Integer.parseInt(parameters[1])).rates());
    FlowRuleManager.loadRules(Collections.singletonList(new FlowRule("database").setCount(10)));
    for (;;) {
      long startedNanos = System.nanoTime();
      int paid = 0;
      int recommended = 0;
      for (int round = 1; round <= ROUNDS_PER_SECOND; round++) {
        if (call("pay", false)) paid++;
        if (call("recommend", true)) recommended++;
        Thread.sleep(Math.max(0, round * 1_000 / ROUNDS_PER_SECOND - (System.nanoTime() - startedNanos) / 1_000_000));
      }
      System.out.println("own " + (FlowRuleManager.hasConfig("database") ? 1 : 0));
      System.out.println("passed " + paid + " " + recommended);
    }
  }

  private static boolean call(String resource, boolean fails) {
    try (Entry entry = SphU.entry(resource)) {
      if (fails) Tracer.traceEntry(new IllegalStateException("the callee is down"), entry);
      return true;
    } catch (BlockException blocked) {
      return false;
    }
  }

  /** Takes the controller through its seconds without waiting for them. */
  private static final class Curve extends WarmUpController {
    private final int seconds;

    Curve(int target, int seconds) {
      super(target, seconds);
      this.seconds = seconds;
    }

    String rates() {
      StringJoiner rates = new StringJoiner(" ");
      lastFilledTime.set(Long.MAX_VALUE);
      storedTokens.set(warningToken + (int) (2 * seconds * count / 4));
      for (int second = 0; second <= seconds + 1; second++) {
        int passed = 0;
        while (canPass(having(passed), 1)) passed++;
        rates.add(Integer.toString(passed));
        advance(passed);
      }
      return rates.toString();
    }

    private void advance(int passed) {
      long tokens = storedTokens.get();
      long second;
      // Once more if the clock has reached its next second meanwhile.
      do {
        second = TimeUtil.currentTimeMillis() / 1_000 * 1_000;
        storedTokens.set(tokens);
        lastFilledTime.set(second - 1_000);
        syncToken(passed);
      } while (lastFilledTime.getAndSet(Long.MAX_VALUE) != second);
    }

    private static Node having(double passed) {
      return (Node) Proxy.newProxyInstance(Node.class.getClassLoader(), new Class<?>[] {Node.class}, (node, method, of) -> passed);
    }
  }
}
