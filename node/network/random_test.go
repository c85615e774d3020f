package network

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/node/network/replica"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// randomWorld makes random changes. Names and addresses come from small sets, so that they often collide.
type randomWorld struct {
	*world
	*rand.Rand
	nodes  []string
	joined int
	jobs   string                           // the ID of the jobs' framework
	copies map[netmap.NodeID]*replica.Table // the maps that the followers have received
}

var (
	randomServices = []string{"web", "shop/db", "shop/com/api"}
	randomLabels   = []string{"/a:80", "/b:81", "11.0.0.1:80", "invalid"}
	// A Kubernetes Service or a node can displace these. A previous map would then lack their backends, so they are
	// used only on the first node, which never has to re-register.
	contestedLabels = []string{"/pods:80", "192.168.0.1:80", "203.0.113.1:80"}
)

const randomKubernetesService = "pods.marathon." + netmap.VIPDomain

func pick[T any](w *randomWorld, values ...T) T { return values[w.IntN(len(values))] }

func newRandomWorld(t *testing.T, seed uint64, nodes int) *randomWorld {
	w := &randomWorld{world: newWorld(t), Rand: rand.New(rand.NewPCG(seed, 0)), copies: map[netmap.NodeID]*replica.Table{}}
	w.jobs = "jobs"
	w.receive = func(id netmap.NodeID, frame []byte) {
		var u update
		w.must(json.Unmarshal(frame, &u))
		w.copies[id] = w.copies[id].WithChanges(w.copies[id].Changes(u.Update))
	}
	w.addFramework(w.jobs, "metronome", acl.BuiltInPrincipal)
	w.put(services.Store, services.DefinitionKeyPrefix+"web", json.RawMessage(`{"app":{}}`))
	for i := range nodes {
		w.nodes = append(w.nodes, w.addNode())
		w.publish(view.TaskEvent(instanceTask("web", w.nodes[i], 100+i, mesos.TaskState_TASK_RUNNING), nil, false))
	}
	for i, id := range w.nodes[:3] {
		w.copies[netmap.NodeID(id)] = &replica.Table{}
		w.receivers.Add(netmap.NodeID(id), i > 0, netmap.NameKey("web.muster"), netmap.NameKey("shop.muster"), netmap.HostKey("n1"))
	}
	w.update()
	return w
}

func (w *randomWorld) addNode() string {
	id := fmt.Sprint("n", w.joined)
	w.joined++
	w.admit(id, pick(w, "", registry.RoleWorker, registry.RoleWorker), hostPort(w.T, 8000))
	w.changeReport(id)
	return id
}

func (w *randomWorld) changeReport(id string) {
	r := reportOf(id, w.IntN(2+w.joined*w.joined/8), pick(w, "", "", "hq", "hq", "hq", "hq via n1"))
	r.Hostname, r.LAN, r.Needs = pick(w, id, "n1", "N2.", "a.example.org"), pick(w, "x", "y"), 1+w.IntN(2)
	observed := pick(w, r.Machine, r.Machine, netip.Addr{}, netip.AddrFrom4([4]byte{203, 0, 113, byte(w.IntN(2))}))
	if err := w.builder.Register(netmap.NodeID(id), r, observed); err != nil && !strings.HasPrefix(err.Error(), "hostname:") {
		w.Fatal(err)
	}
}

func (w *randomWorld) changeMember(id string) {
	switch w.IntN(5) {
	case 0:
		w.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: &id}}})
		w.commit(pick(w,
			&registry.Op{Op: &registry.Op_MarkAgentGone{MarkAgentGone: &registry.MarkAgentGone{AgentId: agentInfo(id).Id}}},
			&registry.Op{Op: &registry.Op_RemoveAgent{RemoveAgent: &registry.RemoveAgent{AgentId: agentInfo(id).Id}}}))
		w.nodes[slices.Index(w.nodes, id)] = w.addNode()
	case 1:
		w.must(w.builder.Register(netmap.NodeID(id), nil, netip.Addr{}))
	case 2:
		site := &registry.Assignment{Labels: map[string]string{siteLabel: pick(w, "hq", "other")}}
		w.commit(&registry.Op{Op: &registry.Op_AssignMember{AssignMember: &registry.AssignMember{PeerId: &id, Assignment: site}}})
	case 3:
		w.voters, w.outside, w.now = []netmap.NodeID{netmap.NodeID(id)}, w.outside.Next(), w.now.Add(idleVIPLifetime/2)
		w.builder.Recheck()
	default:
		w.commit(registry.SecureOp())
	}
}

func (w *randomWorld) changeAgent(id string) {
	info := agentInfo(id)
	info.Resources = hostPort(w.T, 8000+w.IntN(2))
	info.Attributes = []*mesos.Attribute{{Name: new("disk"), Text: &mesos.Value_Text{Value: new(pick(w, "ssd", "hdd"))}, Type: mesos.Value_TEXT.Enum()}}
	switch {
	case !isAdmitted(w.state.Agent(id)):
		w.commit(&registry.Op{Op: &registry.Op_MarkAgentReachable{MarkAgentReachable: &registry.MarkAgentReachable{Agent: info, PeerId: &id}}})
	case w.view.Agent(id) == nil:
		w.publish(view.AgentEvent(&master.Response_GetAgents_Agent{AgentInfo: info}))
	case w.IntN(3) == 0:
		w.commit(&registry.Op{Op: &registry.Op_MarkAgentUnreachable{MarkAgentUnreachable: &registry.MarkAgentUnreachable{AgentId: info.Id}}})
	case w.IntN(2) == 0 || id == w.nodes[0]:
		w.commit(&registry.Op{Op: &registry.Op_UpdateAgent{UpdateAgent: &registry.UpdateAgent{Agent: info}}})
	default:
		w.failOver(id)
	}
}

// failOver starts a new term, in which one agent has not re-registered yet.
func (w *randomWorld) failOver(agent string) {
	w.update()
	for _, t := range w.view.Tasks() {
		if t.GetAgentId().GetValue() == agent {
			w.view.Apply(view.TaskRemovedEvent(t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue(), false))
		}
	}
	w.view.Apply(view.RecoveredAgentEvent(agentInfo(agent)))
	w.builder = w.newBuilder(pick(w, w.builder.Map(), w.builder.Map(), &netmap.Map{}))
}

func (w *randomWorld) containerAddress(id string) netip.Addr {
	if n := w.builder.Node(netmap.NodeID(id)); n != nil {
		return pick(w, n.Address().Next(), n.Address().Next().Next())
	}
	return netip.MustParseAddr("172.17.0.2")
}

func (w *randomWorld) changeTask(id string) {
	if w.view.Agent(id) == nil {
		return
	}
	const running = mesos.TaskState_TASK_RUNNING
	state := pick(w, running, running, mesos.TaskState_TASK_STARTING, mesos.TaskState_TASK_KILLING, mesos.TaskState_TASK_FAILED)
	t := instanceTask(pick(w, randomServices...), id, 100+slices.Index(w.nodes, id), state)
	t.Resources = hostPort(w.T, 31500+w.IntN(3))
	t.Statuses = []*mesos.TaskStatus{{State: &state, ContainerStatus: &mesos.ContainerStatus{NetworkInfos: []*mesos.NetworkInfo{{
		Name: new(pick(w, "muster", "calico")), IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: new(w.containerAddress(id).String())}},
	}}}}}
	label := pick(w, randomLabels...)
	if id == w.nodes[0] {
		label = pick(w, contestedLabels...)
	}
	t.Discovery.Ports.Ports[0].Labels = pick(w, nil, &mesos.Labels{Labels: []*mesos.Label{{Key: new("VIP_0"), Value: &label}}})
	switch w.IntN(5) {
	case 0:
		t.FrameworkId.Value, t.TaskId.Value = new(w.jobs), new("shop.backup_"+id)
	case 1: // a container of a pod
		t.ExecutorId, t.TaskId.Value = &mesos.ExecutorID{}, new(strings.Replace(t.TaskId.GetValue(), "_app", pick(w, "a", "b"), 1))
	}
	w.publish(view.TaskEvent(t, nil, w.IntN(10) == 0))
}

func (w *randomWorld) changeView(id string) {
	switch tasks := w.view.Tasks(); w.IntN(6) {
	case 0:
		w.publish(view.FrameworkRemovedEvent(w.jobs))
		w.jobs += "+"
		w.addFramework(w.jobs, "metronome", acl.BuiltInPrincipal)
	case 1:
		w.addFramework(w.jobs, pick(w, "metronome", "renamed"), pick(w, acl.BuiltInPrincipal, "user"))
	case 2:
		w.publish(pick(w, view.ExecutorRemovedEvent("", id, ""), view.ExecutorEvent(&master.Response_GetExecutors_Executor{
			AgentId: agentInfo(id).Id, ExecutorInfo: &mesos.ExecutorInfo{Resources: hostPort(w.T, 31500)},
		})))
	case 3: // the watch has missed an event
		w.view.Apply(view.TaskRemovedEvent(w.jobs, "shop.backup_"+id, true))
		w.builder.SetView(w.view)
	default:
		if len(tasks) > 0 {
			t := pick(w, tasks...)
			w.publish(view.TaskRemovedEvent(t.GetFrameworkId().GetValue(), t.GetTaskId().GetValue(), w.IntN(2) == 0))
		}
	}
}

func (w *randomWorld) changeCatalog(id string) {
	orNil := func(record any) any { return pick(w, record, record, record, nil) }
	switch w.IntN(4) {
	case 0:
		w.put(tenant.Store, "/shop", orNil(tenant.Settings{ID: "/shop", Isolated: new(w.IntN(3) > 0)}))
	case 1:
		w.put(exposed.Store, randomKubernetesService, orNil(exposed.Service{
			Name: randomKubernetesService, Published: []route.Published{{Port: pick[uint16](w, 8000, 31500, 31501)}},
			Endpoints: []exposed.Endpoint{{Pod: pick(w, "p", "q"), Agent: id, Address: w.containerAddress(id)}},
		}))
	default:
		fields := pick(w, ``, `"locality":"site"`, `"failOpen":true`, `"allowFrom":["/web"]`, `"aliases":["alias"]`,
			`"publish":[{"port":8000}]`, `"portDefinitions":[{"port":80}]`,
			`"publish":[{"port":8001}],"constraints":[["disk","IS","ssd"]]`)
		w.put(services.Store, services.DefinitionKeyPrefix+pick(w, randomServices...), orNil(json.RawMessage(`{"app":{`+fields+`}}`)))
	}
}

func (w *randomWorld) change() {
	for range 1 + w.IntN(3) {
		change := pick(w, w.changeTask, w.changeTask, w.changeTask, w.changeReport, w.changeMember, w.changeAgent,
			w.changeView, w.changeCatalog)
		change(pick(w, w.nodes...))
	}
}

func (w *randomWorld) wantEqual(what string, got, want *replica.Table) {
	for key, value := range want.Difference(got, nil) {
		w.Errorf("%s: entry %s is\n%s, want\n%s", what, key, got.Get(key), value)
	}
}

// checkAgainstFullBuild updates the map, and compares it and the followers' copies with those of a new Builder.
func (w *randomWorld) checkAgainstFullBuild() {
	previous := w.builder.Map()
	got := w.update()
	full := w.newBuilder(previous)
	want, err := full.Update(w.now, func(changes map[string][]byte) error { return fmt.Errorf("not stored yet: %s", changes) })
	w.must(err)
	w.wantEqual("the leader", got.table, want.table)
	if got, want := w.builder.Problems(), full.Problems(); !slices.Equal(got, want) {
		w.Errorf("got the problems %q, want %q", got, want)
	}
	for id, f := range w.receivers.followers {
		table := want.table
		if f.request.getsPart(want.nodes) {
			s, _ := want.index.Select(id, f.request.Part.Keys)
			table = new(replica.Table).WithChanges(s.Entries())
		}
		w.wantEqual(string(id), w.copies[id], table)
	}
}

func TestSingleDefinitionsGiveTheSameMapAsAFullBuild(t *testing.T) {
	for seed := range uint64(4) {
		w := newRandomWorld(t, seed, 4)
		for step := range 100 {
			change := pick(w, w.changeCatalog, w.changeCatalog, w.changeCatalog, w.changeTask)
			change(pick(w, w.nodes...))
			w.checkAgainstFullBuild()
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
	}
}

func TestIncrementalMapEqualsFullBuild_Long(t *testing.T) {
	for seed := range uint64(16) {
		nodes, steps := 4, 120
		if seed%16 == 0 {
			nodes, steps = wholeMapNodes+3, 60
		}
		w := newRandomWorld(t, seed, nodes)
		for step := range steps {
			w.change()
			w.checkAgainstFullBuild()
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
		}
	}
}
