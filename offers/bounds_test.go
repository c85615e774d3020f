package offers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/isolate/isolatetest/cputime"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/resource"
	"muster/offers/validate"
)

// scenarioWithOffer returns a scenario with one agent, and one framework that holds an offer for it.
func scenarioWithOffer(t *testing.T) *scenario {
	s := &scenario{t: t, w: newWorld(t, cluster.Config{})}
	for _, line := range []string{"gateway 1", "subscribe 1 s1 role=a failover=60", "agent 2", "register 2 res=cpus:4;mem:1000;ports:[1-9]"} {
		s.run(line)
	}
	s.w.log = nil
	return s
}

func repeat[T any](n int, v T) []T { return slices.Repeat([]T{v}, n) }

func acceptCall(ops []*mesos.Offer_Operation) *scheduler.Call {
	return &scheduler.Call{Type: scheduler.Call_ACCEPT.Enum(), Accept: &scheduler.Call_Accept{OfferIds: []*mesos.OfferID{cluster.OfferID("m1-O0")}, Operations: ops}}
}

func TestSuppressedRolesAreDeduplicated(t *testing.T) {
	s := scenarioWithOffer(t)
	for range 3 {
		s.send(parse("call 1 s1 m1-0000"), &scheduler.Call{Type: scheduler.Call_SUPPRESS.Enum(), Suppress: &scheduler.Call_Suppress{Roles: repeat(1000, "a")}})
	}
	if got := s.w.core.Frameworks["m1-0000"].Suppressed; !slices.Equal(got, []string{"a"}) {
		t.Errorf("%d suppressed roles are stored, want 1", len(got))
	}
}

// TestStatusMessageSizeIsLimited launches many tasks on an invalid offer ID that is a megabyte long.
func TestStatusMessageSizeIsLimited(t *testing.T) {
	s := scenarioWithOffer(t)
	var tasks []*mesos.TaskInfo
	for i := range 100 {
		tasks = append(tasks, &mesos.TaskInfo{Name: new("t"), TaskId: cluster.TaskID(fmt.Sprint("t", i)), AgentId: cluster.AgentID("m1-S0")})
	}
	call := acceptCall([]*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: tasks}},
		{Type: mesos.Offer_Operation_RESERVE.Enum(), Id: &mesos.OperationID{Value: new("o")}}})
	call.Accept.OfferIds[0].Value = new(strings.Repeat("é", 1<<19))
	s.send(parse("call 1 s1 m1-0000"), call)
	size := 0
	for _, line := range s.w.log {
		size += len(line)
	}
	if len(s.w.log) != 102 || size > 102*(cluster.MaxText+200) {
		t.Errorf("got %d responses with %d bytes in total, want 102 with truncated messages", len(s.w.log), size)
	}
}

// TestReservationsPerAgentAreLimited makes many reservations that differ only in their labels.
func TestReservationsPerAgentAreLimited(t *testing.T) {
	s := scenarioWithOffer(t)
	op := &mesos.Offer_Operation{Type: mesos.Offer_Operation_RESERVE.Enum(), Id: &mesos.OperationID{Value: new("o")}, Reserve: &mesos.Offer_Operation_Reserve{}}
	for i := range validate.MaxParts {
		op.Reserve.Resources = append(op.Reserve.Resources, &mesos.Resource{
			Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(.001)}, Role: new("a"),
			Reservation: &mesos.Resource_ReservationInfo{Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(fmt.Sprint(i))}}}}})
	}
	s.send(parse("call 1 s1 m1-0000"), acceptCall([]*mesos.Offer_Operation{op}))
	want := "Agent m1-S0 has 1 different reservations and volumes; with 1000 more it would have more than 1000"
	if got := strings.Join(s.w.log, "\n"); !strings.Contains(got, want) {
		t.Errorf("answered %.300s; want %s", got, want)
	}
	s.w.advance(10 * time.Second)
	s.heartbeats()
	op.Reserve.Resources = op.Reserve.Resources[1:]
	call := acceptCall([]*mesos.Offer_Operation{op})
	call.Accept.OfferIds = []*mesos.OfferID{cluster.OfferID("m1-O1")}
	s.send(parse("call 1 s1 m1-0000"), call)
	if n := s.w.core.Agents["m1-S0"].Total.Parts(); n != validate.MaxParts {
		t.Errorf("the agent has %d resource parts, want MaxParts", n)
	}
	// The cost of unreserving one reservation is proportional to the number of reservations on the agent. Unreserving
	// all of them in one call therefore exceeds the limit maxConverted.
	s.w.advance(10 * time.Second)
	s.heartbeats()
	s.w.log = nil
	back := &mesos.Offer_Operation{Type: mesos.Offer_Operation_UNRESERVE.Enum(), Id: &mesos.OperationID{Value: new("back")}, Unreserve: &mesos.Offer_Operation_Unreserve{Resources: op.Reserve.Resources[1:]}}
	one := &mesos.Offer_Operation{Type: back.Type, Unreserve: &mesos.Offer_Operation_Unreserve{Resources: op.Reserve.Resources[:1]}}
	call = acceptCall([]*mesos.Offer_Operation{one, back})
	call.Accept.OfferIds = []*mesos.OfferID{cluster.OfferID("m1-O2")}
	s.send(parse("call 1 s1 m1-0000"), call)
	want = "'accept.operations' converts too many resources in one call: agent m1-S0 has 999 different reservations and volumes"
	if got := strings.Join(s.w.log, "\n"); !strings.Contains(got, want) || s.w.core.Agents["m1-S0"].Total.Parts() != validate.MaxParts-1 {
		t.Errorf("answered %.300s; want %s", got, want)
	}
}

// TestQueuedCallsAreLimited makes calls while the framework's stream is not yet committed. A call beyond the limit must
// get a retryable 503, and not "Framework is not subscribed".
func TestQueuedCallsAreLimited(t *testing.T) {
	s := scenarioWithOffer(t)
	s.w.hold = true
	s.run("subscribe 1 s2 role=a failover=60 id=m1-0000")
	for range cluster.MaxQueuedCalls {
		s.run("call 1 s2 m1-0000 :: type: REVIVE")
	}
	s.w.log = nil
	s.run("call 1 s2 m1-0000 :: type: REVIVE")
	if got := s.w.takeLog(); !strings.Contains(got, "reply 503") {
		t.Errorf("the call that exceeds the queue limit got %q, want status 503", got)
	}
	s.w.hold = false
	s.w.settle()
	if got := s.w.takeLog(); strings.Count(got, "reply 202") != cluster.MaxQueuedCalls {
		t.Errorf("not all queued calls were accepted:\n%s", got)
	}
}

func groupOf(tasks []*mesos.TaskInfo) *scheduler.Call {
	set, _ := resource.Parse("cpus:0.1;mem:32;disk:10")
	e := &mesos.ExecutorInfo{Type: mesos.ExecutorInfo_DEFAULT.Enum(), ExecutorId: cluster.ExecutorID("e"), Resources: set.Proto()}
	return acceptCall([]*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH_GROUP.Enum(), LaunchGroup: &mesos.Offer_Operation_LaunchGroup{
		Executor: e, TaskGroup: &mesos.TaskGroupInfo{Tasks: tasks}}}})
}

func taskOf(i int, rs ...*mesos.Resource) *mesos.TaskInfo {
	return &mesos.TaskInfo{Name: new("t"), TaskId: cluster.TaskID(fmt.Sprint("t", i)), AgentId: cluster.AgentID("m1-S0"), Resources: rs, Command: &mesos.CommandInfo{Value: new("x")}}
}

// TestLargeInvalidCallsAreRejectedQuickly makes invalid calls that are large but within all size limits. If validation
// took quadratic time, these calls would block the leader for 16 seconds.
func TestLargeInvalidCallsAreRejectedQuickly(t *testing.T) {
	var ports, volumes []*mesos.TaskInfo
	for i := range 40 {
		r := &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum(), Ranges: &mesos.Value_Ranges{}}
		for j := range 1000 {
			at := uint64(2 * (i*1000 + j))
			r.Ranges.Range = append(r.Ranges.Range, &mesos.Value_Range{Begin: &at, End: &at})
		}
		ports = append(ports, taskOf(i, r))
	}
	for i := range 5000 {
		volumes = append(volumes, taskOf(i, &mesos.Resource{Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)},
			Role: new("a"), Shared: &mesos.Resource_SharedInfo{}, Disk: &mesos.Resource_DiskInfo{
				Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new(fmt.Sprint("v", i))},
				Volume:      &mesos.Volume{ContainerPath: new("v"), Mode: mesos.Volume_RW.Enum()}}}))
	}
	var names []*mesos.Resource
	for i := range 40000 {
		r := &mesos.Resource{Name: new(fmt.Sprint("n", i)), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: proto.Float64(1)}}
		if i%2 == 0 {
			r.Revocable = &mesos.Resource_RevocableInfo{}
		}
		names = append(names, r)
	}
	one := acceptCall([]*mesos.Offer_Operation{{Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{taskOf(0, names...)}}}})
	took := time.Duration(0)
	for _, call := range []*scheduler.Call{groupOf(ports), groupOf(volumes), one} {
		s := scenarioWithOffer(t)
		s.w.onEffect = func(cluster.Effect) {}
		took += cputime.Of(func() { s.send(parse("call 1 s1 m1-0000"), call) })
	}
	if took > 10*time.Second {
		t.Errorf("rejecting the invalid calls took %v of CPU time, want at most 10s", took)
	}
}

// TestFrameworkInfoToAgentsIsRateLimited resubscribes in a loop with a large FrameworkInfo. A FrameworkInfo can be a
// megabyte, and is sent to every agent that runs a task of the framework. These sends need their own rate limit,
// because SUBSCRIBE calls are never rate limited.
func TestFrameworkInfoToAgentsIsRateLimited(t *testing.T) {
	s := scenarioWithOffer(t)
	s.run("launch 1 s1 m1-0000 m1-O0 m1-S0 t1/cpus:1")
	sent := 0
	s.w.onEffect = func(e cluster.Effect) {
		if a, ok := e.(cluster.ToAgent); ok && a.Message.GetUpdateFramework() != nil {
			sent++
		}
	}
	info := &mesos.FrameworkInfo{Id: cluster.FrameworkID("m1-0000"), User: new("u"), Name: new("n"), Role: new("a"),
		FailoverTimeout: proto.Float64(60), WebuiUrl: new(strings.Repeat("u", 1<<19))}
	for i := range 100 {
		s.w.do(FromGateway{1, &protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Subscribe{Subscribe: &protocol.Subscribe{
			SessionId: new(fmt.Sprint("again", i)), Call: &scheduler.Call{Type: scheduler.Call_SUBSCRIBE.Enum(), FrameworkId: info.Id,
				Subscribe: &scheduler.Call_Subscribe{FrameworkInfo: info}},
		}}}})
	}
	if sent != 1 {
		t.Errorf("FrameworkInfo was sent to the agent %d times immediately, want 1", sent)
	}
	if s.run("pass 1s"); sent != 2 {
		t.Errorf("FrameworkInfo was sent to the agent %d times after a second, want 2", sent)
	}
}
