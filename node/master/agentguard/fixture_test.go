package agentguard

import (
	"log/slog"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/link"
	"muster/offers/acl"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
)

// world is a Guard between fake agents and a fake master.
type world struct {
	*testing.T
	guard   *Guard
	terms   *feature.Terms
	endTerm func()
	nodes   map[string]*testNode
}

func simulate(t *testing.T, secured bool, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, terms: featuretest.Terms(featuretest.NewLog()), endTerm: func() {}, nodes: map[string]*testNode{}}
		defer func() { w.endTerm() }()
		if w.failOver(); secured {
			w.commit(registry.SecureOp())
		}
		test(w)
	})
}

func (w *world) check(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) commit(op *registry.Op) {
	w.check(w.terms.Current().Commit(w.Context(), op))
	synctest.Wait()
}

func (w *world) failOver() {
	next := w.terms.Current().Number + 1
	w.endTerm()
	w.guard = New(Config{
		Master: w, Alive: func(string) bool { return true }, Log: slog.New(slog.DiscardHandler),
	})
	_, w.endTerm = w.terms.Begin(w.Context(), next, w.guard)
	synctest.Wait()
}

func (w *world) Open(
	peer string, down link.Sender[*protocol.MasterToAgent],
) (uint64, link.Receiver[*protocol.AgentToMaster], error) {
	w.nodes[peer].down = down
	return w.terms.Current().Number, w.nodes[peer], nil
}

// testNode plays both ends of one node's link. Its peer ID and its agent ID are its name.
type testNode struct {
	w      *world
	name   string
	down   link.Sender[*protocol.MasterToAgent]
	up     link.Receiver[*protocol.AgentToMaster]
	proofs [][]byte
	closed bool

	atMaster *protocol.AgentToMaster // the latest message at each end
	atAgent  *protocol.MasterToAgent
}

func (n *testNode) Receive(m *protocol.AgentToMaster) error { n.atMaster = m; return nil }
func (n *testNode) Closed(error)                            {}
func (n *testNode) Close(error)                             { n.closed = true }

func (n *testNode) Send(m *protocol.MasterToAgent) error {
	n.atAgent, n.proofs = m, slices.AppendSeq(n.proofs, maps.Values(m.Proofs))
	return nil
}

const testResources = "cpus:2;mem:1000;disk:1000;ports:[100-200]"

func (w *world) join(name, role string) *testNode {
	n := &testNode{w: w, name: name}
	w.nodes[name] = n
	w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: &name, Role: &role}}})
	w.commit(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{
		Agent: n.registration().Agent, PeerId: &name,
	}}})
	n.register(n.registrationWith(testResources))
	n.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Registered{
		Registered: &protocol.Registered{AgentId: &mesos.AgentID{Value: &name}},
	}})
	return n
}

func (w *world) worker(name string) *testNode { return w.join(name, registry.RoleWorker) }

var framework = &mesos.FrameworkInfo{
	Id: &mesos.FrameworkID{Value: new("f")}, Name: new("marathon"), Principal: new(acl.BuiltInPrincipal),
	Capabilities: []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_TASK_KILLING_STATE.Enum()}},
}

func (n *testNode) registration(tasks ...*mesos.Task) *protocol.Register {
	return proto.CloneOf(&protocol.Register{
		Agent: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &n.name}, Hostname: &n.name}, Tasks: tasks,
		Frameworks: []*mesos.FrameworkInfo{framework},
	})
}

// report sends a message with all proofs, and returns the message that the master receives, or nil.
func (n *testNode) report(m *protocol.AgentToMaster) *protocol.AgentToMaster {
	m.Proofs, n.atMaster = n.proofs, nil
	n.w.check(n.up.Receive(proto.CloneOf(m)))
	return n.atMaster
}

// register uses a new link.
func (n *testNode) register(r *protocol.Register) *protocol.Register {
	if n.up != nil {
		n.up.Closed(nil)
	}
	var err error
	_, n.up, err = n.w.guard.Open(n.name, n)
	n.w.check(err)
	return n.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Register{Register: r}}).GetRegister()
}

func (n *testNode) command(m *protocol.MasterToAgent) { n.w.check(n.down.Send(m)) }

func labels(key, value string) *mesos.Labels {
	return &mesos.Labels{Labels: []*mesos.Label{{Key: &key, Value: &value}}}
}

// launch returns the running task. executor may be nil.
func (n *testNode) launch(id string, executor *mesos.ExecutorInfo) *mesos.Task {
	run := &protocol.RunTask{Framework: framework, Tasks: []*mesos.TaskInfo{{
		TaskId: &mesos.TaskID{Value: &id}, AgentId: &mesos.AgentID{Value: &n.name}, Labels: labels("VIP_0", "/web:80"),
		Executor: executor,
	}}}
	n.command(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}})
	tasks, _ := claim.Launched(run)
	tasks[0].State = mesos.TaskState_TASK_RUNNING.Enum()
	return tasks[0]
}

// update sends a status that names another agent.
func (n *testNode) update(t *mesos.Task, state mesos.TaskState) *protocol.Update {
	return n.report(&protocol.AgentToMaster{Message: &protocol.AgentToMaster_Update{Update: &protocol.Update{
		FrameworkId: t.FrameworkId, Status: &mesos.TaskStatus{
			TaskId: t.TaskId, State: &state, Uuid: []byte(state.String()), AgentId: &mesos.AgentID{Value: new("other")},
		},
	}}}).GetUpdate()
}

func reservedDisk(instance string) *mesos.Resource {
	return &mesos.Resource{
		Name: new("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(64.)},
		Reservations: []*mesos.Resource_ReservationInfo{{
			Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("db"), Labels: labels("marathon_task_id", instance),
		}},
	}
}

func reserve(r *mesos.Resource) *mesos.Offer_Operation {
	return &mesos.Offer_Operation{
		Type: mesos.Offer_Operation_RESERVE.Enum(), Reserve: &mesos.Offer_Operation_Reserve{Resources: []*mesos.Resource{r}},
	}
}
