import java.io.File;
import java.io.IOException;
import java.nio.file.*;
import java.util.*;
import org.apache.mesos.*;
import org.apache.mesos.Protos.*;

/**
 * Runs many short tasks and prints the elapsed time. Arguments: the master, the number of tasks, the concurrency
 * and, to run all tasks in one executor, the files that the executor needs. With an executor, it also prints the
 * memory usage of the driver and the executor.
 */
public class Many implements Scheduler {
  final int tasks, atOnce;
  final String[] files;
  int launched, running, finished, step;
  long began;
  SlaveID home;

  Many(int tasks, int atOnce, String[] files) {
    this.tasks = tasks;
    this.atOnce = atOnce;
    this.files = files;
    step = Math.max(tasks / 20, 1);
  }

  public static void main(String[] args) {
    Many many = new Many(Integer.parseInt(args[1]), Integer.parseInt(args[2]), Arrays.copyOfRange(args, 3, args.length));
    FrameworkInfo info = FrameworkInfo.newBuilder().setUser("").setName("many").build();
    System.exit(new MesosSchedulerDriver(many, info, args[0]).run() == Status.DRIVER_STOPPED ? 0 : 1);
  }

  /** Returns the process's memory usage in KB. */
  static String memory() {
    try {
      for (String line : Files.readAllLines(Paths.get("/proc/self/status")))
        if (line.startsWith("VmRSS")) return line.replaceAll("[^0-9]", "");
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
    return "";
  }

  ExecutorInfo executor() {
    CommandInfo.Builder command =
        CommandInfo.newBuilder().setValue("export MESOS_NATIVE_JAVA_LIBRARY=$PWD/libmesos.so; exec "
            + System.getProperty("java.home") + "/bin/java -Xmx64m -cp '*' 'Many$Worker'");
    for (String f : files) command.addUris(CommandInfo.URI.newBuilder().setValue("file://" + new File(f).getAbsolutePath()));
    return ExecutorInfo.newBuilder().setExecutorId(ExecutorID.newBuilder().setValue("e")).setCommand(command)
        .addResources(scalar("mem", 256)).build();
  }

  static Resource scalar(String name, double value) {
    return Resource.newBuilder().setName(name).setType(Value.Type.SCALAR).setScalar(Value.Scalar.newBuilder().setValue(value)).build();
  }

  TaskInfo task(SlaveID on) {
    TaskInfo.Builder t = TaskInfo.newBuilder().setName("t").setTaskId(TaskID.newBuilder().setValue("t" + launched++)).setSlaveId(on);
    if (files.length > 0) return t.setExecutor(executor()).addResources(scalar("cpus", 0.01)).addResources(scalar("mem", 1)).build();
    return t.setCommand(CommandInfo.newBuilder().setShell(false).setValue("/bin/true").addArguments("/bin/true"))
        .addResources(scalar("cpus", 0.1)).addResources(scalar("mem", 32)).build();
  }

  public void resourceOffers(SchedulerDriver d, List<Offer> offers) {
    if (began == 0) began = System.nanoTime();
    for (Offer o : offers) {
      List<TaskInfo> list = new ArrayList<>();
      if (files.length == 0 || home == null || home.equals(o.getSlaveId()))
        for (home = o.getSlaveId(); running < atOnce && launched < tasks; running++) list.add(task(o.getSlaveId()));
      d.launchTasks(Collections.singletonList(o.getId()), list, Filters.newBuilder().setRefuseSeconds(0).build());
    }
  }

  public void statusUpdate(SchedulerDriver d, TaskStatus s) {
    if (s.getState() == TaskState.TASK_RUNNING || s.getState() == TaskState.TASK_STARTING) return;
    if (s.getState() != TaskState.TASK_FINISHED) {
      System.out.println(s);
      d.abort();
      return;
    }
    running--;
    finished++;
    if (files.length > 0 && finished % step == 0)
      System.out.println(finished + " tasks: driver " + memory() + " KB, executor " + s.getData().toStringUtf8() + " KB");
    if (finished < tasks) return;
    System.out.printf(Locale.ROOT, "%d tasks in %.3f s%n", tasks, (System.nanoTime() - began) / 1e9);
    d.stop();
  }

  public void registered(SchedulerDriver d, FrameworkID id, MasterInfo master) {}
  public void reregistered(SchedulerDriver d, MasterInfo master) {}
  public void disconnected(SchedulerDriver d) {}
  public void frameworkMessage(SchedulerDriver d, ExecutorID executor, SlaveID slave, byte[] data) {}
  public void offerRescinded(SchedulerDriver d, OfferID id) {}
  public void slaveLost(SchedulerDriver d, SlaveID id) {}
  public void executorLost(SchedulerDriver d, ExecutorID executor, SlaveID slave, int status) {}
  public void error(SchedulerDriver d, String message) { System.out.println("error: " + message); }

  /** The executor: its tasks do nothing. */
  public static class Worker implements Executor {
    public static void main(String[] args) { System.exit(new MesosExecutorDriver(new Worker()).run() == Status.DRIVER_ABORTED ? 0 : 1); }

    public void launchTask(ExecutorDriver d, TaskInfo task) {
      d.sendStatusUpdate(TaskStatus.newBuilder().setTaskId(task.getTaskId()).setState(TaskState.TASK_FINISHED)
          .setData(com.google.protobuf.ByteString.copyFromUtf8(memory())).build());
    }

    public void frameworkMessage(ExecutorDriver d, byte[] data) {}
    public void registered(ExecutorDriver d, ExecutorInfo executor, FrameworkInfo framework, SlaveInfo slave) {}
    public void reregistered(ExecutorDriver d, SlaveInfo slave) {}
    public void disconnected(ExecutorDriver d) {}
    public void killTask(ExecutorDriver d, TaskID task) {}
    public void shutdown(ExecutorDriver d) {}
    public void error(ExecutorDriver d, String message) { System.err.println(message); }
  }
}
