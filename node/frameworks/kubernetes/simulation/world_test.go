package simulation

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/spec"
	"muster/offers"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/quota"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/replay/describe"
	"muster/offers/tenant"
)

var trace = flag.Bool("messages", false, "log every message")

var epoch = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

const (
	role  = "kubernetes"
	step  = 100 * time.Millisecond
	never = 1000 * time.Hour
)

// A world is a muster cluster with three machines of 4 CPUs, and one Kubernetes cluster on it.
type world struct {
	*testing.T
	random *rand.Rand
	now    time.Time
	serial uint64
	queue  []func() // messages in flight; lost when the leader changes
	loss   float64  // probability that a scheduler call or an effect fails

	registry *registry.State
	master   *offers.Master
	gateway  offers.Link
	machines []*machine

	cluster   spec.Cluster
	framework *framework
	kube      *kube
	catalog   *catalog
	upgrading bool // muster's upgrade has not been finished

	groups tenant.Groups
	ledger *tenant.Ledger // of the current leader

	volumesCreated int // apart from vacant ones
	rejections     int // of launches and releases of volumes, by agents

	// These have the names of volumes as keys.
	written   map[string]int  // the last write
	found     map[string]int  // the data that a pod has mounted last
	requested map[string]bool // a user has started a move or a restore
	reverted  map[string]bool // a user has chosen an earlier copy
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		T: t, random: rand.New(rand.NewPCG(seed, 0)), now: epoch, registry: registry.NewState(),
		cluster: spec.Cluster{Name: "test", Role: role, NodeImage: "node:1", NodeIdleSeconds: 30},
		written: map[string]int{}, found: map[string]int{}, reverted: map[string]bool{}, requested: map[string]bool{},
	}
	w.kube = newKube(w)
	for i := range 3 {
		w.machines = append(w.machines, newMachine(w, fmt.Sprint("m", i)))
	}
	w.elect()
	w.advance(time.Second)
	return w
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func sorted[T any](m map[string]T) (values []T) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}

func (w *world) next() uint64 {
	w.serial++
	return w.serial
}

func (w *world) post(deliver func()) { w.queue = append(w.queue, deliver) }

func (w *world) lost() bool { return w.random.Float64() < w.loss }

func (w *world) logf(format string, args ...any) {
	if *trace {
		w.Logf("%v "+format, append([]any{w.now.Sub(epoch)}, args...)...)
	}
}

// elect replaces the leader. Only the registry survives.
func (w *world) elect() {
	term := w.next()
	w.master = offers.New(offers.Config{
		MasterID: fmt.Sprint("leader", term), Term: term, Elected: w.now, Seed: w.random.Uint64(),
		HeartbeatInterval: never, AgentTimeout: never, ResubscribeTimeout: never, ReregisterTimeout: 20 * time.Second,
	}, w.registry.Clone())
	w.queue, w.gateway = nil, offers.Link(w.next())
	w.input(offers.Start{})
	w.input(offers.GatewayConnected{Link: w.gateway})
	for _, m := range w.machines {
		m.link, m.registered = 0, false
	}
	w.ledger = tenant.NewLedger(new(sync.Mutex))
	w.catalog = newCatalog(w)
	w.framework = newFramework(w)
	w.kube.disconnect()
}

func (w *world) input(in offers.Input) {
	for _, e := range w.master.Step(w.now, in) {
		w.post(func() { w.deliver(e) })
	}
}

func (w *world) deliver(e offers.Effect) {
	switch e := e.(type) {
	case offers.ToAgent:
		for _, m := range w.machines {
			if m.link == e.Link {
				m.receive(e.Message)
			}
		}
	case offers.Disconnect:
		for _, m := range w.machines {
			if m.link == e.Link {
				m.link, m.registered = 0, false
			}
		}
	case offers.ToGateway:
		if *trace && e.Message.GetReply() == nil {
			w.logf("%s", describe.Messages{Since: epoch}.ToGateway(0, e.Message))
		}
		w.framework.receive(e.Message)
	case offers.Propose:
		w.input(offers.Committed{Op: e.Op, Err: w.registry.Apply(e.Op)})
	}
}

func (w *world) fromGateway(m *protocol.GatewayToMaster) {
	if *trace {
		w.logf("%s", describe.Messages{Since: epoch}.FromGateway(0, m))
	}
	w.input(offers.FromGateway{Link: w.gateway, Message: m})
}

func (w *world) due(deadline time.Time) bool { return !deadline.IsZero() && !deadline.After(w.now) }

// settle delivers messages until none is left. With losses, the leader may also die between any two of them.
func (w *world) settle() {
	for range 20_000 {
		switch {
		case len(w.queue) > 0 && w.random.Float64() < w.loss/50:
			w.logf("the leader dies")
			w.elect()
		case len(w.queue) > 0:
			deliver := w.queue[0]
			w.queue = w.queue[1:]
			deliver()
		case w.due(w.master.Deadline()):
			w.input(offers.Tick{})
		case w.due(w.framework.Deadline()):
			w.framework.tick()
		default:
			return
		}
	}
	w.Fatalf("busy loop at %v", w.now.Sub(epoch))
}

func (w *world) advance(d time.Duration) {
	for range d / step {
		w.now = w.now.Add(step)
		w.framework.subscribe()
		for _, m := range w.machines {
			m.step()
		}
		w.reportMachines()
		w.kube.step()
		w.catalog.step()
		w.settle()
	}
}

// await advances the time until a condition holds.
func (w *world) await(what string, limit time.Duration, holds func() bool) {
	w.Helper()
	for end := w.now.Add(limit); !holds(); w.advance(step) {
		if w.now.After(end) {
			w.Fatalf("at %v: waited %v for %s; workload: %+v", w.now.Sub(epoch), limit, what, w.framework.Workload())
		}
	}
}

func (w *world) update(change func(*spec.Cluster)) {
	change(&w.cluster)
	w.framework.Update(w.cluster)
	w.framework.tick()
}

func (w *world) operate(c *master.Call) {
	w.fromGateway(&protocol.GatewayToMaster{Message: &protocol.GatewayToMaster_Operate{
		Operate: &protocol.Operate{CallId: new(w.next()), Call: c},
	}})
	w.settle()
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) limitCPUs(limit float64) { w.limit("cpus", limit) }

func (w *world) limit(name string, limit float64) {
	w.operate(&master.Call{Type: master.Call_UPDATE_QUOTA.Enum(), UpdateQuota: &master.Call_UpdateQuota{
		Force:        new(true),
		QuotaConfigs: []*quota.QuotaConfig{{Role: new(role), Limits: map[string]*mesos.Value_Scalar{name: {Value: &limit}}}},
	}})
}

func (w *world) drain(m *machine) {
	w.operate(&master.Call{Type: master.Call_DRAIN_AGENT.Enum(), DrainAgent: &master.Call_DrainAgent{AgentId: m.id}})
}

func (w *world) reactivate(m *machine) {
	w.operate(&master.Call{
		Type: master.Call_REACTIVATE_AGENT.Enum(), ReactivateAgent: &master.Call_ReactivateAgent{AgentId: m.id},
	})
}

func (w *world) machine(name string) *machine {
	name, _, _ = strings.Cut(name, "-") // the name of a confined node has a suffix
	return w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.name == name })]
}

// clean reports whether nothing of the Kubernetes cluster is left on the machines.
func (w *world) clean() bool {
	return !slices.ContainsFunc(w.machines, func(m *machine) bool {
		return len(m.executors) > 0 || !m.total.Reserved().Empty()
	})
}
