import java.io.File;
import java.util.*;
import org.apache.mesos.*;
import org.apache.mesos.Protos.*;

/**
 * A framework with a custom executor that uses only API common to the oldest and newest org.apache.mesos. It runs
 * three tasks in one executor, exchanges messages with it and exits. Arguments: the master and the files that the
 * executor needs.
 */
public class Pair implements Scheduler {
  static final int TASKS = 3;
  final String[] files;
  final Set<String> ended = new HashSet<String>();
  int launched;

  Pair(String[] files) { this.files = files; }

  public static void main(String[] args) {
    FrameworkInfo info = FrameworkInfo.newBuilder().setUser("").setName("pair").build();
    MesosSchedulerDriver driver = new MesosSchedulerDriver(new Pair(Arrays.copyOfRange(args, 1, args.length)), info, args[0]);
    System.out.println("ended: " + driver.run());
    System.out.println("after the end: " + driver.reviveOffers());
  }

  ExecutorInfo executor() {
    CommandInfo.Builder command = CommandInfo.newBuilder().setValue(
        "export MESOS_NATIVE_LIBRARY=$PWD/libmesos.so MESOS_NATIVE_JAVA_LIBRARY=$PWD/libmesos.so; exec "
            + System.getProperty("java.home") + "/bin/java -Xmx64m -cp '*' 'Pair$Worker'");
    for (String f : files) command.addUris(CommandInfo.URI.newBuilder().setValue("file://" + new File(f).getAbsolutePath()));
    return ExecutorInfo.newBuilder().setExecutorId(ExecutorID.newBuilder().setValue("e")).setCommand(command).build();
  }

  static Resource scalar(String name, double value) {
    return Resource.newBuilder().setName(name).setType(Value.Type.SCALAR).setScalar(Value.Scalar.newBuilder().setValue(value)).build();
  }

  public void registered(SchedulerDriver d, FrameworkID id, MasterInfo master) { System.out.println("registered"); }
  public void reregistered(SchedulerDriver d, MasterInfo master) { System.out.println("registered again"); }
  public void disconnected(SchedulerDriver d) { System.out.println("disconnected"); }

  public void resourceOffers(SchedulerDriver d, List<Offer> offers) {
    for (Offer o : offers) {
      if (launched > 0) {
        d.declineOffer(o.getId());
        continue;
      }
      List<TaskInfo> tasks = new ArrayList<TaskInfo>();
      for (; launched < TASKS; launched++)
        tasks.add(TaskInfo.newBuilder().setName("t").setTaskId(TaskID.newBuilder().setValue("t" + launched)).setSlaveId(o.getSlaveId())
            .setExecutor(executor()).addResources(scalar("cpus", 0.1)).addResources(scalar("mem", 64)).build());
      d.launchTasks(o.getId(), tasks);
    }
  }

  public void statusUpdate(SchedulerDriver d, TaskStatus s) {
    System.out.println(s.getTaskId().getValue() + " " + s.getState() + " " + s.getMessage());
    if (s.getState() == TaskState.TASK_FINISHED) ended.add(s.getTaskId().getValue());
    else if (s.getState() != TaskState.TASK_RUNNING) d.abort();
    if (ended.size() == TASKS) d.stop();
  }

  public void frameworkMessage(SchedulerDriver d, ExecutorID executor, SlaveID slave, byte[] data) {
    d.sendFrameworkMessage(executor, slave, data); // lets the named task finish
  }

  public void offerRescinded(SchedulerDriver d, OfferID id) {}
  public void slaveLost(SchedulerDriver d, SlaveID id) {}
  public void executorLost(SchedulerDriver d, ExecutorID executor, SlaveID slave, int status) {}
  public void error(SchedulerDriver d, String message) { System.out.println("error: " + message); }

  /** The executor: each of its tasks runs until the framework has answered it. */
  public static class Worker implements Executor {
    public static void main(String[] args) { System.exit(new MesosExecutorDriver(new Worker()).run() == Status.DRIVER_ABORTED ? 0 : 1); }

    static void tell(ExecutorDriver d, String task, TaskState state) {
      d.sendStatusUpdate(TaskStatus.newBuilder().setTaskId(TaskID.newBuilder().setValue(task)).setState(state).build());
    }

    public void launchTask(ExecutorDriver d, TaskInfo task) {
      tell(d, task.getTaskId().getValue(), TaskState.TASK_RUNNING);
      d.sendFrameworkMessage(task.getTaskId().getValue().getBytes());
    }

    public void frameworkMessage(ExecutorDriver d, byte[] data) { tell(d, new String(data), TaskState.TASK_FINISHED); }
    public void registered(ExecutorDriver d, ExecutorInfo executor, FrameworkInfo framework, SlaveInfo slave) {}
    public void reregistered(ExecutorDriver d, SlaveInfo slave) {}
    public void disconnected(ExecutorDriver d) {}
    public void killTask(ExecutorDriver d, TaskID task) { tell(d, task.getValue(), TaskState.TASK_KILLED); }
    public void shutdown(ExecutorDriver d) {}
    public void error(ExecutorDriver d, String message) { System.err.println(message); }
  }
}
