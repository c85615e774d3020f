import java.io.File;
import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.mesos.state.*;

/**
 * Increments a counter in org.apache.mesos.state until standard input closes. The state is stored in the cluster
 * if ZooKeeper hosts are given, or in LevelDB if a directory is given.
 */
public class Keeper {
  final State state;

  Keeper(State state) { this.state = state; }

  public static void main(String[] args) throws Exception {
    State state = args[0].startsWith("/")
        ? (State) Class.forName("org.apache.mesos.state.LevelDBState").getConstructor(String.class).newInstance(args[0]) // only in newer jars
        : args[0].startsWith("zk://")
        ? new ZooKeeperState(args[0], 10, TimeUnit.SECONDS, args[1], null, null) // as Chronos does
        : new ZooKeeperState(args[0], 10, TimeUnit.SECONDS, args[1]);
    if (args.length > 1) cancel();
    new Keeper(state).keep();
  }

  /** Cancels a fetch from a node that never responds. */
  static void cancel() throws Exception {
    ServerSocket node = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
    State state = new ZooKeeperState("http://127.0.0.1:" + node.getLocalPort(), 10, TimeUnit.SECONDS, "/");
    Future<Variable> f = state.fetch("x");
    if (f.isCancelled() || !f.cancel(true) || !f.isCancelled() || !f.isDone()) throw new AssertionError("not cancelled");
    try {
      f.get();
      throw new AssertionError("a cancelled fetch has a result");
    } catch (CancellationException expected) {
      node.close();
    }
  }

  int read(String name) throws Exception {
    byte[] value = state.fetch(name).get(100, TimeUnit.SECONDS).value();
    return value.length == 0 ? 0 : Integer.parseInt(new String(value));
  }

  /** Increments a variable, retrying after a concurrent change. */
  int increment(String name) throws Exception {
    for (;;) {
      Variable v = state.fetch(name).get();
      int next = v.value().length == 0 ? 1 : Integer.parseInt(new String(v.value())) + 1;
      if (state.store(v.mutate(String.valueOf(next).getBytes())).get() != null) return next;
    }
  }

  void keep() throws Exception {
    ExecutorService two = Executors.newFixedThreadPool(2);
    List<Future<?>> both = new ArrayList<Future<?>>();
    for (int i = 0; i < 2; i++) both.add(two.submit(new Callable<Void>() {
      public Void call() throws Exception {
        for (int n = 0; n < 20; n++) increment("shared");
        return null;
      }
    }));
    for (Future<?> f : both) f.get();
    two.shutdown();
    System.out.println("shared: " + read("shared"));

    int told = 0;
    while (System.in.available() == 0) told = increment("own") == told + 1 ? told + 1 : -1000;
    System.out.println(told == read("own") ? "own: as told" : "own: " + read("own") + ", told " + told);

    Variable old = state.fetch("shared").get();
    increment("shared");
    System.out.println("stale: " + state.store(old.mutate(new byte[0])).get() + " " + state.expunge(old).get());
    System.out.println("expunged: " + state.expunge(state.fetch("shared").get()).get());
    Set<String> names = new TreeSet<String>();
    for (Iterator<String> all = state.names().get(); all.hasNext();) names.add(all.next());
    System.out.println("names: " + names);
    try {
      System.out.println("large: " + state.store(state.fetch("large").get().mutate(new byte[1 << 20])).get().value().length);
    } catch (ExecutionException e) {
      System.out.println("large: " + e.getMessage());
    }
  }
}
