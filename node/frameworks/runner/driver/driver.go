package driver

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// RetryInterval is how long to wait before repeating a call that had no visible effect. Calls can be lost.
const RetryInterval = 30 * time.Second

// failoverTimeout is how long the framework's tasks survive while no leader runs its scheduler.
const failoverTimeout = 7 * 24 * time.Hour

// Driver holds the protocol state of one built-in framework. A scheduler passes every event to Handle, and calls
// Tick after it has updated its own state.
type Driver struct {
	name       string
	store      string
	labels     *mesos.Labels
	source     *rand.ChaCha8
	subscribed bool
	roles      roleSet
	agents     agentDemand
	revocable  revocableDemand
	tasks      taskSet
	evacuation evacuations
	writes     map[string]*registry.Entry // pending writes; only the last write to each key is kept
	calls      []*scheduler.Call
	observe    func(key string, record any) // may be nil
}

// Problem describes a stored definition that the scheduler has quarantined because it cannot be run.
type Problem struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
}

// New returns the driver of the framework with the given name, which persists its state in the given registry
// store. The seed must be unique, because IDs are generated from it.
func New(name, store string, seed [32]byte) *Driver {
	return &Driver{
		name: name, store: store, source: rand.NewChaCha8(seed),
		agents: agentDemand{wanted: idSets{}, changed: idSets{}},
		tasks: taskSet{
			agents: map[string]string{}, byAgent: idSets{},
			unconfirmed: map[string]bool{}, launching: map[string]bool{},
		},
		evacuation: evacuations{byAgent: map[string]evacuation{}, changed: map[string]bool{}},
		writes:     map[string]*registry.Entry{},
	}
}

// SetLabels sets the framework's labels. It must be called before the first subscription.
func (d *Driver) SetLabels(labels *mesos.Labels) { d.labels = labels }

// Framework returns the FrameworkInfo to subscribe with. The FrameworkInfo lists only the default role, so that an
// invalid role in a stored definition cannot make the subscription fail. Tick adds other roles when they are needed.
func (d *Driver) Framework() *mesos.FrameworkInfo {
	info := &mesos.FrameworkInfo{
		User: new("root"), Name: new(d.name), Roles: []string{defaultRole},
		Principal: proto.String(acl.BuiltInPrincipal), Checkpoint: new(true),
		FailoverTimeout: new(failoverTimeout.Seconds()), Labels: d.labels,
	}
	for _, c := range []mesos.FrameworkInfo_Capability_Type{
		mesos.FrameworkInfo_Capability_MULTI_ROLE,
		mesos.FrameworkInfo_Capability_PARTITION_AWARE,
		mesos.FrameworkInfo_Capability_GPU_RESOURCES,
		mesos.FrameworkInfo_Capability_TASK_KILLING_STATE,
		mesos.FrameworkInfo_Capability_RESERVATION_REFINEMENT,
		mesos.FrameworkInfo_Capability_REGION_AWARE,
	} {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{Type: c.Enum()})
	}
	if d.revocable.always || d.revocable.wanted {
		info.Capabilities = append(info.Capabilities, &mesos.FrameworkInfo_Capability{
			Type: mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES.Enum(),
		})
	}
	return info
}

// Subscribed reports whether the framework has a subscription.
func (d *Driver) Subscribed() bool { return d.subscribed }

// FrameworkRemoved records that the framework was removed. The runner then subscribes a new framework.
func (d *Driver) FrameworkRemoved() { d.subscribed = false }

// Handle updates the protocol state from an event. The scheduler handles offers and status updates itself
// afterwards.
func (d *Driver) Handle(now time.Time, e *scheduler.Event) {
	switch e.GetType() {
	case scheduler.Event_SUBSCRIBED:
		d.subscribed = true
		d.roles.reset()
		d.revocable.declared, d.revocable.offered = false, false
		d.tasks.nextFull = time.Time{}
	case scheduler.Event_OFFERS:
		for _, o := range e.GetOffers().GetOffers() {
			d.roles.recordOffer(o.GetAllocationInfo().GetRole())
			d.revocable.recordOffer(o)
			if !MaintenanceWindow(o.GetUnavailability()).Contains(now) { // the agent is in service again
				d.evacuation.cancel(o.GetAgentId().GetValue())
			}
		}
	case scheduler.Event_INVERSE_OFFERS:
		for _, o := range e.GetInverseOffers().GetInverseOffers() {
			d.handleInverseOffer(now, o)
		}
	case scheduler.Event_UPDATE:
		d.tasks.confirm(e.GetUpdate().GetStatus().GetTaskId().GetValue())
	case scheduler.Event_FAILURE:
		if f := e.GetFailure(); f.GetExecutorId() == nil {
			d.tasks.handleAgentFailure(now, f.GetAgentId().GetValue())
		}
	}
}

// Tick reconciles tasks if a reconciliation is due. It also requests offers of all agents for the wanted roles.
// Other roles are offered only the agents that were passed to WantAgent.
func (d *Driver) Tick(now time.Time, wantedRoles []string) {
	if d.evacuation.expire(now); d.subscribed {
		d.reconcileTasks(now)
		d.updateRoles(now, wantedRoles)
	}
}

// Deadline returns when Tick must be called next, or the zero time if nothing is scheduled.
func (d *Driver) Deadline() time.Time {
	if !d.subscribed {
		return time.Time{}
	}
	return Earliest(d.tasks.deadline(), d.roles.nextCheck, d.evacuation.nextExpiry)
}

// Earliest returns the earliest of the non-zero times, or the zero time if there is none.
func Earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

// due reports whether a deadline has passed. A deadline is never set more than interval ahead. If it is further away
// than that, the clock must have been set back, so due treats the deadline as passed.
func due(now, deadline time.Time, interval time.Duration) bool {
	return !now.Before(deadline) || deadline.Sub(now) > interval
}

// Call queues calls of the scheduler API.
func (d *Driver) Call(calls ...*scheduler.Call) {
	for _, c := range calls {
		d.tasks.recordLaunches(c)
	}
	d.calls = append(d.calls, calls...)
}

// Kill queues a KILL call.
func (d *Driver) Kill(task, agent string) { d.KillWithPolicy(task, agent, nil) }

// KillWithPolicy queues a KILL call with a kill policy, which may be nil.
func (d *Driver) KillWithPolicy(task, agent string, policy *mesos.KillPolicy) {
	d.tasks.mayHaveStrays = true
	d.Call(&scheduler.Call{Type: scheduler.Call_KILL.Enum(), Kill: &scheduler.Call_Kill{
		TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: &agent}, KillPolicy: policy,
	}})
}

// Decline queues a DECLINE call. The leader ignores it if the offer was already used.
func (d *Driver) Decline(offer *mesos.OfferID) {
	d.Call(&scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{
		OfferIds: []*mesos.OfferID{offer},
	}})
}

// ObserveRecords makes Write pass each record to observe before it is encoded. observe may be nil.
func (d *Driver) ObserveRecords(observe func(key string, record any)) { d.observe = observe }

// Write queues a registry write of v as JSON. A nil v deletes the entry.
func (d *Driver) Write(key string, v any) {
	e := &registry.Entry{Store: &d.store, Key: &key}
	if v != nil {
		if d.observe != nil {
			d.observe(key, v)
		}
		b, err := json.Marshal(v)
		if err != nil {
			panic(err) // schedulers store only their own types, which always encode
		}
		e.Value = b
	}
	d.writes[key] = e
}

// TakeOutput returns and clears the queued writes and calls. The writes must be committed before the calls are sent.
func (d *Driver) TakeOutput() ([]*registry.Entry, []*scheduler.Call) {
	writes := make([]*registry.Entry, 0, len(d.writes))
	for _, key := range slices.Sorted(maps.Keys(d.writes)) {
		writes = append(writes, d.writes[key])
	}
	if len(writes) > 0 {
		// Allocate a new map, because a cleared map keeps its capacity and stays slow to iterate.
		d.writes = map[string]*registry.Entry{}
	}
	calls := d.calls
	d.calls = nil
	return writes, calls
}

// Rand returns the scheduler's seeded random number generator.
func (d *Driver) Rand() *rand.Rand { return rand.New(d.source) }

// UUID returns a random (version 4) UUID.
func (d *Driver) UUID() string {
	var b [16]byte
	_, _ = d.source.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	h := hex.EncodeToString(b[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
