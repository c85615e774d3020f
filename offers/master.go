package offers

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/agents"
	"muster/offers/cluster"
	"muster/offers/explain"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/ratelimit"
	"muster/offers/registry"
	"muster/offers/timers"
	"muster/offers/view"
)

// Master decides for one leadership. It owns every agent, framework, task and
// offer the leader knows. One goroutine may use it at a time.
type Master struct {
	*agents.Lifecycle
	started  bool
	roles    *roles
	rates    *ratelimit.Limiter // of calls
	explains explain.Limit
	hoarding *timers.Timer // armed while there are offers: see expireHoarded
}

// New returns a core that knows what the registry holds. It takes the state over:
// the caller uses it no longer. Its first input is Start.
func New(cfg Config, state *registry.State) *Master {
	cfg = cfg.WithDefaults()
	cfg.Elected = cfg.Elected.Round(0)
	if state == nil {
		state = registry.NewState()
	}
	if cfg.Info == nil {
		cfg.Info = &mesos.MasterInfo{Id: proto.String(cfg.MasterID), Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}
	m := &Master{
		Lifecycle: agents.New(cluster.New(cfg, state)),
		rates:     ratelimit.New(cfg.FrameworkRate, cfg.PrincipalRates, cfg.OthersRate),
	}
	m.Sessions.Status = m.reconciliation
	m.roles = &roles{Master: m}
	return m
}

// stallThreshold is how late a Tick is when this process was frozen, or its machine. Nobody could
// reach it then, so that time counts for nobody's timeout: all agents would be unreachable,
// and frameworks removed with their tasks that could not come back.
const stallThreshold = 5 * time.Second

// maxSpare is how much room for effects is kept from one Step to the next.
const maxSpare = 4096

// Step takes one input at a time that never runs backwards and returns what is
// to be done, in order. No input makes it panic.
func (m *Master) Step(now time.Time, in Input) []cluster.Effect {
	now = now.Round(0) // the wall clock's reading alone: a recording holds no other
	if due := m.Deadline(); !due.IsZero() && now.Sub(due) > stallThreshold {
		m.Timers.Postpone(now.Sub(m.Now))
	}
	if now.After(m.Now) {
		m.Now = now
	}
	m.Out = m.Out[:0] // a Step that panicked may have left some
	if _, tick := in.(Tick); !tick {
		m.Dirty.Idle = false
	}
	switch in := in.(type) {
	case Start:
		m.start()
	case AgentConnected:
		m.Linked(in.Link, in.Peer, false)
	case GatewayConnected:
		m.Linked(in.Link, in.Peer, true)
	case FromAgent:
		m.fromAgent(in.Link, in.Message)
	case FromGateway:
		m.fromGateway(in.Link, in.Message)
	case AgentDisconnected:
		m.Unlinked(in.Link)
	case GatewayDisconnected:
		m.Unlinked(in.Link)
	case Committed: // also what nobody here asked for, of which it concerns the core who is no member any more
		if o := in.Op.GetRemoveMember(); o != nil && in.Err == nil {
			m.MemberRemoved(o.GetPeerId())
		} else {
			m.Settle(in.Op, in.Err)
		}
	case Tick:
		m.tick()
	}
	m.publishChanges()
	out := slices.Clone(m.Out)
	clear(m.Out)
	if m.Out = m.Out[:0]; cap(m.Out) > maxSpare {
		m.Out = nil
	}
	return out
}

// Deadline returns when a Tick is due at the latest, zero when none is. It may
// lie in the past. Offers are made at a Tick, so that what many inputs in a row
// set free is offered at once.
func (m *Master) Deadline() time.Time {
	at := m.Timers.Next()
	if a := m.Allocator.Next(); !a.IsZero() && (at.IsZero() || a.Before(at)) {
		at = a
	}
	if (m.Dirty.Resources() || len(m.Inverse.Due) > 0) && (at.IsZero() || m.Now.Before(at)) {
		at = m.Now
	}
	return at
}

// tick does what is due.
func (m *Master) tick() {
	m.Timers.Due(m.Now)
	m.makeOffers()
	m.makeInverseOffers()
	m.Dirty.Flush = true
}

// start brings in what the registry remembers.
func (m *Master) start() {
	if m.started {
		return
	}
	m.started = true
	m.Publish(view.MasterEvent(&protocol.ViewEvent_Master{
		Info: m.Config.Info, Term: proto.Uint64(m.Config.Term), Cluster: proto.String(m.Config.Cluster),
		ElectedTime:                     proto.Float64(cluster.Seconds(m.Config.Elected)),
		MaxCompletedFrameworks:          proto.Int32(int32(max(0, m.Config.MaxCompletedFrameworks))),
		MaxCompletedTasksPerFramework:   proto.Int32(int32(max(0, m.Config.MaxCompletedTasks))),
		MaxUnreachableTasksPerFramework: proto.Int32(int32(max(0, m.Config.MaxUnreachableTasks))),
	}))
	m.roles.recoverRoles()
	m.recoverEndedFrameworks()
	for _, f := range m.Registry.Frameworks() {
		m.recoverFramework(f)
	}
	known := m.Registry.Agents()
	m.Agents = make(map[string]*cluster.Agent, len(known))
	for _, a := range known {
		m.RecoverAgent(a)
	}
	for _, a := range known { // of which the last leader may have ended before it heard, or told anybody
		if m.Registry.MemberRemoved(a.GetPeerId()) {
			m.ShutOut(a.GetInfo().GetId().GetValue())
		}
		if a.GetStatus() != registry.Agent_ADMITTED && m.Now.Sub(time.Unix(0, a.GetSince())) < maxLeaderGap {
			m.loseStreams()
		}
	}
	m.Dirty.Maintenance = len(m.Windows) > 0
	m.Allocator.Await(m.Now, len(m.Recovered))
	m.ScheduleAging()
}

// What a core is told and what it wants done is the cluster's language.
type (
	Config     = cluster.Config
	Disconnect = cluster.Disconnect
	Effect     = cluster.Effect
	Link       = cluster.Link
	Propose    = cluster.Propose
	Publish    = cluster.Publish
	ToAgent    = cluster.ToAgent
	ToGateway  = cluster.ToGateway
)
