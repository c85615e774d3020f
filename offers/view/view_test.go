package view

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/mesos/maintenance"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/protocol"
)

func agent(id string) *master.Response_GetAgents_Agent {
	return &master.Response_GetAgents_Agent{AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: new(id)}, Hostname: new("h")}}
}

func scalar(name string, v float64, role string) *mesos.Resource {
	return &mesos.Resource{Name: new(name), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(v)},
		AllocationInfo: &mesos.Resource_AllocationInfo{Role: new(role)}}
}

func fact(id string, roles ...string) *master.Response_GetFrameworks_Framework {
	info := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: new(id)}, User: new("u"), Name: new("n"), Roles: roles}
	if roles != nil {
		info.Capabilities = []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}
	}
	return &master.Response_GetFrameworks_Framework{FrameworkInfo: info, Active: new(true)}
}

func task(framework, id string, state mesos.TaskState) *mesos.Task {
	return &mesos.Task{FrameworkId: &mesos.FrameworkID{Value: new(framework)}, TaskId: &mesos.TaskID{Value: new(id)}, State: state.Enum()}
}

func ended(framework, id string, at float64) *mesos.Task {
	t := task(framework, id, mesos.TaskState_TASK_FINISHED)
	t.Statuses = []*mesos.TaskStatus{{TaskId: t.TaskId, State: t.State, Timestamp: &at}}
	return t
}

func offer(id, framework string) *mesos.Offer {
	return &mesos.Offer{Id: &mesos.OfferID{Value: new(id)}, FrameworkId: &mesos.FrameworkID{Value: new(framework)}}
}

func executor(framework, agent, id string) *master.Response_GetExecutors_Executor {
	return &master.Response_GetExecutors_Executor{AgentId: &mesos.AgentID{Value: new(agent)}, ExecutorInfo: &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: new(id)}, FrameworkId: &mesos.FrameworkID{Value: new(framework)}}}
}

// random returns a random event, which may refer to objects that the view does not have.
func random(r *rand.Rand) *protocol.ViewEvent {
	pick := func(kind string, n int) string { return fmt.Sprintf("%s%d", kind, r.IntN(n)) }
	f, a, t := pick("f", 4), pick("a", 4), pick("t", 30)
	switch r.IntN(22) {
	case 0:
		return AgentEvent(agent(a))
	case 1:
		if r.IntN(2) == 0 {
			return AgentRemovedEvent(a, &mesos.TimeInfo{Nanoseconds: new(r.Int64N(9))})
		}
		return AgentRemovedEvent(a, nil)
	case 2:
		return RecoveredAgentEvent(agent(a).AgentInfo)
	case 3, 4:
		return FrameworkEvent(fact(f))
	case 5:
		if r.IntN(4) > 0 {
			return TaskEvent(task(f, t, mesos.TaskState_TASK_RUNNING), nil, false)
		}
		return FrameworkRemovedEvent(f)
	case 6, 7, 8:
		return TaskEvent(task(f, t, mesos.TaskState(r.IntN(5))), nil, false)
	case 9:
		return TaskEvent(task(f, t, mesos.TaskState_TASK_UNREACHABLE), nil, true)
	case 10:
		return TaskRemovedEvent(f, t, r.IntN(3) > 0)
	case 11:
		return OfferEvent(offer(pick("o", 9), f))
	case 12:
		return OfferRemovedEvent(pick("o", 9))
	case 13:
		return ExecutorEvent(executor(f, a, pick("e", 3)))
	case 15:
		return InverseOfferEvent(&mesos.InverseOffer{Id: offer(pick("o", 9), f).Id, FrameworkId: offer("", f).FrameworkId})
	case 16:
		return InverseOfferRemovedEvent(pick("o", 9))
	case 17:
		return MaintenanceEvent(&protocol.ViewEvent_Maintenance{Schedule: &maintenance.Schedule{Windows: []*maintenance.Window{{
			MachineIds: []*mesos.MachineID{{Hostname: new(a)}}}}}, Status: &maintenance.ClusterStatus{}})
	case 14:
		return ExecutorRemovedEvent(f, a, pick("e", 3))
	case 18:
		return QuotaEvent(quotaOf(pick("r", 3), float64(r.IntN(3))))
	case 19:
		return QuotaEvent(&quota.QuotaConfig{Role: new(pick("r", 3))})
	case 20:
		return HistoryEvent(&protocol.History{Tasks: []*mesos.Task{ended(f, t, float64(r.IntN(9))), ended(f, pick("t", 30), float64(r.IntN(9)))}})
	default:
		return WeightEvent(&mesos.WeightInfo{Role: new(pick("r", 3)), Weight: proto.Float64(2)})
	}
}

// same checks that two views return the same results from every read method.
func same(t *testing.T, what string, a, b *View) {
	t.Helper()
	for part, ok := range map[string]bool{
		"agents":     equal(a.Agents(), b.Agents()),
		"recovered":  equal(a.RecoveredAgents(), b.RecoveredAgents()),
		"frameworks": equal(a.Frameworks(), b.Frameworks()),
		"completed":  equal(a.CompletedFrameworks(), b.CompletedFrameworks()),
		"offers":     equal(a.Offers(), b.Offers()),
		"inverse":    equal(a.InverseOffers(), b.InverseOffers()),
		"executors":  equal(a.Executors(), b.Executors()),
		"roles":      proto.Equal(a.GetRoles(), b.GetRoles()),
		"quotas":     proto.Equal(a.GetQuota(), b.GetQuota()),
		"weights":    proto.Equal(a.GetWeights(), b.GetWeights()),
		"master":     proto.Equal(a.GetMaster(), b.GetMaster()),
		"schedule":   proto.Equal(a.GetMaintenanceSchedule(), b.GetMaintenanceSchedule()),
		"status":     proto.Equal(a.GetMaintenanceStatus(), b.GetMaintenanceStatus()),
		"lost":       slices.Equal(a.UnreachableAgents(), b.UnreachableAgents()),
		"silences":   equal(a.unreachable.values(), b.unreachable.values()),
		"synced":     a.Synced() == b.Synced(),
	} {
		if !ok {
			t.Fatalf("%s: the %s differ", what, part)
		}
	}
	sameTasks(t, what, "tasks", a.Tasks(), b.Tasks())
	sameTasks(t, what, "completed tasks", a.CompletedTasks(), b.CompletedTasks())
	sameTasks(t, what, "unreachable tasks", a.UnreachableTasks(), b.UnreachableTasks())
}

// readAll reads all collections whose size grows with the cluster.
func readAll(v *View) int {
	return len(v.Tasks()) + len(v.UnreachableTasks()) + len(v.CompletedTasks()) + len(v.Agents()) + len(v.RecoveredAgents()) +
		len(v.Frameworks()) + len(v.CompletedFrameworks()) + len(v.Offers()) + len(v.InverseOffers()) + len(v.Executors())
}

func equal[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(x, y M) bool { return proto.Equal(x, y) })
}

func sameTasks(t *testing.T, what, kind string, a, b []*mesos.Task) {
	t.Helper()
	if len(a) != len(b) {
		t.Fatalf("%s: %d %s, want %d", what, len(a), kind, len(b))
	}
	for i := range a {
		if !proto.Equal(a[i], b[i]) {
			t.Fatalf("%s: %s: %v, want %v", what, kind, a[i], b[i])
		}
	}
}

func TestSnapshotAndEventsReproduceView(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 30 {
		v := New()
		v.Apply(MasterEvent(&protocol.ViewEvent_Master{Info: &mesos.MasterInfo{Id: new("m")}, ElectedTime: proto.Float64(5)}))
		v.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Synced{Synced: &protocol.Synced{}}})
		for range 400 {
			v.Apply(random(r))
		}
		replica := New()
		for range 50 {
			replica.Apply(random(r)) // the snapshot must replace any earlier contents
		}
		for _, e := range v.Events() {
			replica.Apply(e)
		}
		same(t, "the replica", replica, v)
		for range 100 {
			e := random(r)
			v.Apply(e)
			replica.Apply(e)
		}
		same(t, "the replica, later,", replica, v)
	}
}

func TestCloneIsUnaffectedByLaterEvents(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	v := New()
	for range 30 {
		for range 100 {
			v.Apply(random(r))
		}
		reference := New()
		for _, e := range v.Events() {
			reference.Apply(e)
		}
		reference.synced = v.synced
		clone := v.Clone()
		var reading sync.WaitGroup
		reading.Go(func() {
			for range 20 {
				readAll(clone)
				clone.Clone().Apply(random(rand.New(rand.NewPCG(3, 3))))
			}
		})
		for range 200 {
			v.Apply(random(r))
		}
		reading.Wait()
		same(t, "the clone", clone, reference)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	v := New()
	const frameworks, tasks, unreachable = 5, 20, 15 // history limits published by the leader
	v.Apply(MasterEvent(&protocol.ViewEvent_Master{MaxCompletedFrameworks: proto.Int32(frameworks),
		MaxCompletedTasksPerFramework: proto.Int32(tasks), MaxUnreachableTasksPerFramework: proto.Int32(unreachable)}))
	v.Apply(FrameworkEvent(fact("f")))
	for i := range tasks + 10 {
		id := fmt.Sprintf("t%05d", i)
		v.Apply(TaskEvent(task("f", id, mesos.TaskState_TASK_FINISHED), nil, false))
		v.Apply(TaskRemovedEvent("f", id, true))
		v.Apply(TaskEvent(task("f", "u"+id, mesos.TaskState_TASK_UNREACHABLE), nil, true))
	}
	if done := v.CompletedTasks("f"); len(done) != tasks || done[0].GetTaskId().GetValue() != "t00010" {
		t.Errorf("got %d completed tasks starting with %v, want the oldest evicted", len(done), done[0])
	}
	if lost := v.UnreachableTasks("f"); len(lost) != unreachable || lost[0].GetTaskId().GetValue() != "ut00015" {
		t.Errorf("got %d unreachable tasks starting with %v, want the oldest evicted", len(lost), lost[0])
	}
	for i := range frameworks + 5 {
		id := fmt.Sprintf("g%03d", i)
		v.Apply(FrameworkEvent(fact(id)))
		v.Apply(TaskEvent(task(id, "t", mesos.TaskState_TASK_KILLED), nil, false))
		v.Apply(TaskRemovedEvent(id, "t", true))
		v.Apply(FrameworkRemovedEvent(id))
	}
	if fs := v.CompletedFrameworks(); len(fs) != frameworks || fs[0].GetFrameworkInfo().GetId().GetValue() != "g005" {
		t.Errorf("got %d completed frameworks starting with %v, want the oldest evicted", len(fs), fs[0])
	}
	if v.Task("g009", "t") == nil || v.Task("g004", "t") != nil || v.Framework("g009") == nil || v.Framework("g004") != nil {
		t.Error("tasks of completed frameworks should be retained as long as their frameworks")
	}
	if done, killed := v.CompletedCount(mesos.TaskState_TASK_FINISHED), v.CompletedCount(mesos.TaskState_TASK_KILLED); done != tasks+10 || killed != frameworks+5 {
		t.Errorf("counted %d finished and %d killed tasks, want %d and %d", done, killed, tasks+10, frameworks+5)
	}
}

func TestHistoryFromAgentsIsOrderedByEndTime(t *testing.T) {
	v := New()
	v.Apply(MasterEvent(&protocol.ViewEvent_Master{MaxCompletedTasksPerFramework: proto.Int32(4)}))
	v.Apply(FrameworkEvent(fact("gone")))
	v.Apply(FrameworkRemovedEvent("gone"))
	v.Apply(FrameworkEvent(fact("f")))
	v.Apply(TaskEvent(ended("f", "seen", 5), nil, false))
	v.Apply(TaskRemovedEvent("f", "seen", true))
	before := v.Clone()
	for _, reported := range [][]*mesos.Task{
		{ended("f", "c", 3), ended("f", "seen", 5), ended("f", "e", 6)}, {ended("f", "a", 1), ended("f", "b", 2), ended("gone", "x", 9), ended("nobody", "y", 9)},
	} {
		v.Apply(HistoryEvent(&protocol.History{Tasks: reported}))
	}
	var got []string
	for _, t := range v.CompletedTasks() {
		got = append(got, t.GetFrameworkId().GetValue()+"/"+t.GetTaskId().GetValue())
	}
	if want := []string{"f/b", "f/c", "f/seen", "f/e", "gone/x"}; !slices.Equal(got, want) {
		t.Errorf("completed tasks are %v, want %v", got, want)
	}
	if n := len(before.CompletedTasks()); n != 1 || v.CompletedCount(mesos.TaskState_TASK_FINISHED) != 1 {
		t.Errorf("an earlier copy of the view changed: %d completed tasks, %d counted as finished",
			n, v.CompletedCount(mesos.TaskState_TASK_FINISHED))
	}
}

func TestAgentMovesCountsRegistrationsAndRemovals(t *testing.T) {
	v := New()
	a, b := AgentEvent(agent("a")), AgentEvent(agent("b"))
	for _, e := range []*protocol.ViewEvent{
		RecoveredAgentEvent(agent("a").GetAgentInfo()), a, b, b, AgentRemovedEvent("b", &mesos.TimeInfo{Nanoseconds: proto.Int64(1)}), b, AgentRemovedEvent("a", nil), AgentRemovedEvent("a", nil),
	} {
		v.Apply(e)
	}
	if got, want := v.AgentTransitions(), (AgentTransitions{Registered: 1, Reregistered: 2, Unreachable: 1, Removed: 1}); got != want {
		t.Errorf("AgentMoves() = %+v, want %+v", got, want)
	}
}

func TestTaskFindsActiveUnreachableAndCompleted(t *testing.T) {
	v := New()
	v.Apply(TaskEvent(task("f", "a", mesos.TaskState_TASK_RUNNING), nil, false))
	v.Apply(TaskEvent(task("f", "b", mesos.TaskState_TASK_UNREACHABLE), nil, true))
	v.Apply(TaskEvent(task("f", "c", mesos.TaskState_TASK_FINISHED), nil, false))
	v.Apply(TaskRemovedEvent("f", "c", true))
	v.Apply(TaskEvent(task("f", "d", mesos.TaskState_TASK_FINISHED), nil, false))
	v.Apply(TaskRemovedEvent("f", "d", false))
	for id, want := range map[string]bool{"a": true, "b": true, "c": true, "d": false, "e": false} {
		if got := v.Task("f", id) != nil; got != want {
			t.Errorf("task %s: found = %t, want %t", id, got, want)
		}
	}
	v.Apply(TaskEvent(task("f", "b", mesos.TaskState_TASK_RUNNING), nil, false))
	if len(v.Tasks()) != 2 || len(v.UnreachableTasks()) != 0 || len(v.Tasks("nobody")) != 0 {
		t.Errorf("got active tasks %v and unreachable tasks %v, want 2 and none", v.Tasks(), v.UnreachableTasks())
	}
}

func TestOffersAreFoundByFramework(t *testing.T) {
	v := New()
	v.Apply(FrameworkEvent(fact("f")))
	v.Apply(FrameworkEvent(fact("g")))
	v.Apply(OfferEvent(offer("o1", "f")))
	v.Apply(OfferEvent(offer("o2", "f")))
	if len(v.Offers("g")) != 0 || len(v.Offers("f")) != 2 || len(v.Offers()) != 2 {
		t.Errorf("offers: %v", v.Offers())
	}
}

func TestRolesCountAgentsWithoutRefinedReservations(t *testing.T) {
	v := New()
	for _, role := range []string{"*", "old"} {
		a, cpus := agent(role), scalar("cpus", 3, "")
		cpus.AllocationInfo, cpus.Role = nil, &role
		a.Active, a.TotalResources = new(true), []*mesos.Resource{cpus}
		v.Apply(AgentEvent(a))
	}
	if roles := v.Roles(); len(roles) != 1 || roles[0].Reserved.String() != "cpus:3" {
		t.Fatalf("got %v, want one role with 3 reserved CPUs", roles)
	}
	v.Apply(QuotaEvent(quotaOf("q", 4)))
	if got := v.Roles()[1].Unmet.String(); got != "cpus:1" {
		t.Errorf("the unmet guarantee is %s, want cpus:1", got)
	}
}

func TestRolesIncludeDescendantUsage(t *testing.T) {
	v := New()
	f := fact("f", "a/x", "b")
	f.AllocatedResources = []*mesos.Resource{scalar("cpus", 1, "a/x"), scalar("tokens", 2, "a/x")}
	f.OfferedResources = []*mesos.Resource{scalar("cpus", 2, "a/x"), scalar("mem", 5, "b")}
	revocable := scalar("cpus", 3, "b")
	revocable.Revocable = &mesos.Resource_RevocableInfo{}
	f.AllocatedResources = append(f.AllocatedResources, revocable)
	v.Apply(FrameworkEvent(f))
	v.Apply(FrameworkEvent(fact("g")))
	a := agent("a")
	reserved := scalar("mem", 7, "")
	reserved.AllocationInfo = nil
	reserved.Reservations = []*mesos.Resource_ReservationInfo{{Type: mesos.Resource_ReservationInfo_STATIC.Enum(), Role: new("a")}}
	a.TotalResources = []*mesos.Resource{reserved}
	v.Apply(AgentEvent(a))
	v.Apply(WeightEvent(&mesos.WeightInfo{Role: new("w"), Weight: proto.Float64(3)}))
	v.Apply(QuotaEvent(quotaOf("q/r", 4)))
	v.Apply(QuotaEvent(quotaOf("gone", 4)))
	v.Apply(QuotaEvent(&quota.QuotaConfig{Role: new("gone")}))
	var got []string
	for _, r := range v.Roles() {
		got = append(got, fmt.Sprintf("%s weight %g frameworks %d guarantee %s limit %s consumed %s allocated %s offered %s reserved %s",
			r.Name, r.Weight, len(r.Frameworks), r.Guarantees, r.Limits, r.Consumed, r.Allocated, r.Offered, r.Reserved))
	}
	want := []string{
		"* weight 1 frameworks 1 guarantee  limit  consumed  allocated  offered  reserved ",
		"a weight 1 frameworks 0 guarantee  limit  consumed cpus:1;mem:7;tokens:2 allocated cpus:1;tokens:2 offered cpus:2 reserved mem:7",
		"a/x weight 1 frameworks 1 guarantee  limit  consumed cpus:1;tokens:2 allocated cpus:1;tokens:2 offered cpus:2 reserved ",
		"b weight 1 frameworks 1 guarantee  limit  consumed  allocated cpus:3 offered mem:5 reserved ",
		"q weight 1 frameworks 0 guarantee  limit  consumed  allocated  offered  reserved ",
		"q/r weight 1 frameworks 0 guarantee cpus:4 limit cpus:4 consumed  allocated  offered  reserved ",
		"w weight 3 frameworks 0 guarantee  limit  consumed  allocated  offered  reserved ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("roles\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func quotaOf(role string, cpus float64) *quota.QuotaConfig {
	amounts := map[string]*mesos.Value_Scalar{"cpus": {Value: new(cpus)}}
	return &quota.QuotaConfig{Role: new(role), Guarantees: amounts, Limits: amounts}
}

func TestEmptyEventsDoNotPanic(t *testing.T) {
	v := New()
	for _, e := range []*protocol.ViewEvent{nil, {}, {Event: &protocol.ViewEvent_Task{}}, {Event: &protocol.ViewEvent_Framework{}},
		{Event: &protocol.ViewEvent_TaskRemoved_{}}, {Event: &protocol.ViewEvent_Executor{}}, {Event: &protocol.ViewEvent_Offer{}}, {Event: &protocol.ViewEvent_Agent{}}} {
		v.Apply(e)
	}
	readAll(v)
	v.GetMaster()
	v.Clone().Events()
}

// BenchmarkState reads all collections of a view with 40,000 agents and 400,000 tasks.
func BenchmarkState(b *testing.B) {
	v := New()
	for i := range 100 {
		v.Apply(FrameworkEvent(fact(fmt.Sprint("f", i))))
	}
	for i := range 40000 {
		v.Apply(AgentEvent(agent(fmt.Sprint("a", i))))
		for j := range 10 {
			v.Apply(TaskEvent(task(fmt.Sprint("f", j*7%100), fmt.Sprintf("t%d-%d", i, j), mesos.TaskState_TASK_RUNNING), nil, false))
		}
	}
	b.ResetTimer()
	for range b.N {
		readAll(v.Clone())
		v.Apply(TaskEvent(task("f1", "t", mesos.TaskState_TASK_RUNNING), nil, false))
	}
}

// BenchmarkApply removes an offer and adds one for another framework, in a view with 10,000 outstanding offers.
func BenchmarkApply(b *testing.B) {
	const n = 10_000
	v := New()
	id := func(i int) string { return fmt.Sprintf("3f0e2c86-58f5-4b06-9b0f-0d3b7a0f9a11-O%d", i) }
	offers := make([]*protocol.ViewEvent, n+b.N)
	for i := range offers {
		offers[i] = OfferEvent(offer(id(i), fmt.Sprint("f", i%100)))
	}
	removed := make([]*protocol.ViewEvent, b.N)
	for i := range removed {
		removed[i] = OfferRemovedEvent(id(i/100*100 + (i*37)%100))
	}
	for i := range n {
		v.Apply(offers[i])
	}
	b.ResetTimer()
	for i := range b.N {
		v.Apply(removed[i])
		v.Apply(offers[n+i])
	}
}
