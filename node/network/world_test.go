package network

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/network/ipam"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/view"
)

// world drives a Builder and Receivers synchronously.
type world struct {
	*testing.T
	now       time.Time
	state     *registry.State
	view      *view.View
	voters    []netmap.NodeID
	outside   netip.Addr // the address of every node outside the network
	builder   *Builder
	receivers Receivers
	receive   func(netmap.NodeID, []byte)
}

func newWorld(t *testing.T) *world {
	w := &world{
		T: t, now: time.Unix(1e9, 0), state: registry.NewState(), view: view.New(),
		outside: netip.MustParseAddr("192.0.2.1"), receive: func(netmap.NodeID, []byte) {},
	}
	w.builder = w.newBuilder(&netmap.Map{})
	w.addFramework("marathon", "marathon", acl.BuiltInPrincipal)
	return w
}

func (w *world) must(err error) {
	if err != nil {
		w.Helper()
		w.Fatal(err)
	}
}

func (w *world) newBuilder(previous *netmap.Map) *Builder {
	address := func(netmap.NodeID) netip.Addr { return w.outside }
	b, err := NewBuilder(Sources{
		Read: func(f func(*registry.State)) { f(w.state) }, MachineAddress: address, RemoteIP: address,
		Voters: func() []netmap.NodeID { return w.voters },
	}, netip.Prefix{}, previous)
	w.must(err)
	b.SetView(w.view)
	return b
}

func (w *world) commit(op *registry.Op) {
	w.must(w.state.Apply(op))
	w.builder.ObserveCommit(op)
}

// put stores a record as JSON, or deletes it if it is nil.
func (w *world) put(store, key string, record any) {
	e := &registry.Entry{Store: &store, Key: &key}
	if record != nil {
		var err error
		e.Value, err = json.Marshal(record)
		w.must(err)
	}
	w.commit(registry.UpdateEntriesOp(e))
}

func (w *world) publish(e *protocol.ViewEvent) {
	w.view.Apply(e)
	w.builder.ObserveEvent(e)
}

func (w *world) update() *Snapshot {
	s, err := w.builder.Update(w.now, func(changes map[string][]byte) error {
		for key, value := range changes {
			w.commit(registry.UpdateEntriesOp(&registry.Entry{Store: new(ipam.Store), Key: &key, Value: value}))
		}
		return nil
	})
	w.must(err)
	w.must(w.receivers.Send(s, w.receive))
	return s
}

func (w *world) addFramework(id, name, principal string) {
	w.publish(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{
		FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Name: &name, Principal: &principal},
	}))
}

// admit adds a member and its agent, which has the same ID.
func (w *world) admit(id, role string, offered []*mesos.Resource) {
	info := agentInfo(id)
	info.Resources = offered
	w.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: &id, Name: &id, Role: &role}}})
	w.commit(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: &registry.AdmitAgent{Agent: info, PeerId: &id}}})
	w.publish(view.AgentEvent(&master.Response_GetAgents_Agent{AgentInfo: info}))
}

func reportOf(id string, machine int, site string) *ipam.Report {
	key := sha256.Sum256([]byte(id))
	ip := netip.AddrFrom4([4]byte{192, 168, byte(machine >> 8), byte(machine)})
	return &ipam.Report{Name: id, Hostname: id, Key: key[:], Needs: 1, Site: site, Machine: ip}
}

// join adds a worker that follows a partial map.
func (w *world) join(id string, machine int, site string) {
	w.admit(id, registry.RoleWorker, nil)
	r := reportOf(id, machine, site)
	w.must(w.builder.Register(netmap.NodeID(id), r, r.Machine))
	w.receivers.Add(netmap.NodeID(id), true)
}

// instanceTask returns a task of a service, on the host's network.
func instanceTask(service, agent string, number int, state mesos.TaskState) *mesos.Task {
	id := fmt.Sprintf("%s.instance-00000000-0000-0000-0000-%012d._app.1", strings.ReplaceAll(service, "/", "_"), number)
	return &mesos.Task{
		TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: new("marathon")},
		AgentId: agentInfo(agent).Id, State: &state,
		Discovery: &mesos.DiscoveryInfo{Ports: &mesos.Ports{Ports: []*mesos.Port{{Number: new(uint32(31000))}}}},
	}
}
