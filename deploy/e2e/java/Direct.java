import java.util.*;
import org.apache.mesos.v1.Protos.*;
import org.apache.mesos.v1.scheduler.*;
import org.apache.mesos.v1.scheduler.Protos.*;

/**
 * A v1 API framework that runs one task through V0Mesos or V1Mesos and exits.
 * Arguments: the master, and "0" or "1".
 */
public class Direct implements Scheduler {
  static final FrameworkInfo INFO = FrameworkInfo.newBuilder().setUser("root").setName("direct").build();
  FrameworkID id;
  boolean launched;

  public static void main(String[] args) throws Exception {
    Direct d = new Direct();
    Mesos mesos = args[1].equals("0") ? new V0Mesos(d, INFO, args[0]) : new V1Mesos(d, args[0]);
    synchronized (d) {
      d.wait();
    }
    mesos.reconnect();
  }

  public void connected(Mesos m) {
    if (id == null) m.send(Call.newBuilder().setType(Call.Type.SUBSCRIBE).setSubscribe(Call.Subscribe.newBuilder().setFrameworkInfo(INFO)).build());
  }

  public void disconnected(Mesos m) {
    System.out.println("disconnected");
    synchronized (this) {
      notify();
    }
  }

  Call.Builder call(Call.Type type) { return Call.newBuilder().setType(type).setFrameworkId(id); }

  public void received(Mesos m, Event e) {
    System.out.println(e.getType());
    switch (e.getType()) {
      case SUBSCRIBED:
        id = e.getSubscribed().getFrameworkId();
        break;
      case OFFERS:
        if (launched) break;
        launched = true;
        Offer o = e.getOffers().getOffers(0);
        TaskInfo task = TaskInfo.newBuilder().setName("t").setTaskId(TaskID.newBuilder().setValue("t")).setAgentId(o.getAgentId())
            .setCommand(CommandInfo.newBuilder().setValue("true")).addResources(o.getResources(0)).addAllResources(o.getResourcesList().subList(1, 2)).build();
        m.send(call(Call.Type.ACCEPT).setAccept(Call.Accept.newBuilder().addOfferIds(o.getId()).addOperations(Offer.Operation.newBuilder()
            .setType(Offer.Operation.Type.LAUNCH).setLaunch(Offer.Operation.Launch.newBuilder().addTaskInfos(task)))).build());
        break;
      case UPDATE:
        TaskStatus s = e.getUpdate().getStatus();
        System.out.println(s.getState());
        if (s.hasUuid()) m.send(call(Call.Type.ACKNOWLEDGE).setAcknowledge(
            Call.Acknowledge.newBuilder().setAgentId(s.getAgentId()).setTaskId(s.getTaskId()).setUuid(s.getUuid())).build());
        if (s.getState() == TaskState.TASK_FINISHED) m.send(call(Call.Type.TEARDOWN).build());
      default:
    }
  }
}
