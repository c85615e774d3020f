package offers

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/acl"
	"muster/offers/core/agents"
	"muster/offers/core/cluster"
	"muster/offers/core/explain"
	"muster/offers/lib/ratelimit"
	"muster/offers/lib/timers"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/offers/tenant"
	"muster/offers/view"
)

// Master is the state machine for one leader's term. It holds all agents, frameworks, tasks and offers. It is not safe
// for concurrent use.
type Master struct {
	*agents.Lifecycle
	started      bool
	roles        *roles
	rates        *ratelimit.Limiter // rate limits for scheduler calls
	explains     explain.ScanLimiter
	hoarding     *timers.Timer // offer expiry timer; runs while offers are outstanding
	grants       acl.Grants    // the roles of the cluster's users
	pushed       tenant.PushedImages
	groupOffers  *timers.Timer           // runs while groups' frameworks have offers; see watchGroupOffers
	builtInUsage map[string]tenant.Usage // by the ID of a group with settings
}

// New returns a Master that starts from the given replicated state. It takes ownership of state, so the caller must not
// use it afterwards. The first input must be Start.
func New(cfg Config, state *registry.State) *Master {
	cfg = cfg.WithDefaults()
	cfg.Elected = cfg.Elected.Round(0)
	if state == nil {
		state = registry.NewState()
	}
	if cfg.Info == nil {
		cfg.Info = &mesos.MasterInfo{Id: new(cfg.MasterID), Ip: proto.Uint32(0), Port: proto.Uint32(5050)}
	}
	m := &Master{
		Lifecycle:    agents.New(cluster.New(cfg, state)),
		rates:        ratelimit.New(cfg.FrameworkRate, cfg.PrincipalRates, cfg.OthersRate),
		builtInUsage: map[string]tenant.Usage{},
	}
	m.Sessions.Status = m.reconciliationStatus
	m.roles = &roles{Master: m}
	m.pushed = m.pushed.With(state.Entries(tenant.ImageStore))
	m.applyAccess(state.Entries(acl.UsersStore), state.Entries(tenant.Store))
	return m
}

// stallThreshold detects that this process or its machine was frozen. A Tick that is overdue by more than this duration
// indicates a freeze.
//
// The frozen time does not count toward any timeout, because no peer could reach the leader. Otherwise all agents would
// be marked unreachable, and disconnected frameworks would be removed together with their tasks.
const stallThreshold = 5 * time.Second

// maxEffectBuffer is the maximum capacity of an effect buffer that is kept for reuse in the next Step.
const maxEffectBuffer = 4096

// Step processes one input and returns the effects that the caller must perform, in order. The Master's clock never
// goes backward: if now is earlier than the time of a previous Step, that previous time is used. No input causes a
// panic.
func (m *Master) Step(now time.Time, in Input) []cluster.Effect {
	now = now.Round(0) // strip the monotonic clock reading, which recordings do not contain
	if now.After(m.Now) {
		if due := m.Deadline(); !due.IsZero() && now.Sub(due) > stallThreshold {
			m.Timers.Postpone(now.Sub(m.Now))
		}
		m.Now = now
	}
	m.Effects = m.Effects[:0] // a Step that panicked may have left effects behind
	if _, tick := in.(Tick); !tick {
		m.Dirty.Idle = false
	}
	switch in := in.(type) {
	case Start:
		m.start()
	case AgentConnected:
		m.LinkOpened(in.Link, in.Peer, false)
	case GatewayConnected:
		m.LinkOpened(in.Link, in.Peer, true)
	case FromAgent:
		m.fromAgent(in.Link, in.Message)
	case FromGateway:
		m.fromGateway(in.Link, in.Message)
	case AgentDisconnected:
		m.LinkClosed(in.Link)
	case GatewayDisconnected:
		m.LinkClosed(in.Link)
	case Committed:
		// A Committed input can also report an operation that this Master did not propose. The Master reacts to such an
		// operation only if it secures the cluster, changes members, trusted labels, users, groups or pushed images, or
		// concerns outages.
		if o := in.Op.GetRemoveMember(); o != nil && in.Err == nil {
			m.MemberRemoved(o.GetPeerId())
		} else if in.Op.Secures() && in.Err == nil {
			m.Registry.MarkSecured()
			m.RefreshAgents()
		} else if member := in.Op.GetAdmitMember(); member != nil && in.Err == nil {
			m.MemberChanged(member)
		} else if in.Err == nil && m.Registry.TrustLabels(in.Op.GetAddToken().GetToken().GetAssignment()) {
			m.RefreshAgents()
		} else if in.Err == nil && agents.IsOutageRelease(in.Op) {
			m.ReleaseOutage()
		} else if in.Err != nil || !m.updateAccess(in.Op) {
			m.CompleteProposal(in.Op, in.Err)
		}
	case NodeShutDown:
		m.NodeShutDown(in.Peer)
	case BuiltInUsage:
		m.builtInUsage[in.Group] = in.Usage
		m.updateBudgets()
	case Tick:
		m.InputLag = m.Now.Sub(now)
		m.tick()
	}
	m.publishChanges()
	out := slices.Clone(m.Effects)
	clear(m.Effects)
	if m.Effects = m.Effects[:0]; cap(m.Effects) > maxEffectBuffer {
		m.Effects = nil
	}
	return out
}

// Deadline returns the time at which the next Tick is due, or zero if no Tick is needed. The time may be in the past.
// Offers are made only at a Tick, so that the resources freed by a burst of inputs are offered together.
func (m *Master) Deadline() time.Time {
	at := m.Timers.Next()
	if a := m.Allocator.NextRun(); !a.IsZero() && (at.IsZero() || a.Before(at)) {
		at = a
	}
	if (m.Dirty.HasResourceChanges() || len(m.InverseOffers.Due) > 0) && (at.IsZero() || m.Now.Before(at)) {
		at = m.Now
	}
	return at
}

// tick fires due timers, makes offers and inverse offers, and requests a flush of changes to the view.
func (m *Master) tick() {
	m.Timers.FireDue(m.Now) // first, so that the resources of expired offers can be offered in this tick
	m.makeOffers()
	m.makeInverseOffers() // after the offers, which make inverse offers due on agents with maintenance
	m.Dirty.Flush = true
}

// start recovers the roles, frameworks and agents from the replicated state.
func (m *Master) start() {
	if m.started {
		return
	}
	m.started = true
	m.Publish(view.MasterEvent(&protocol.ViewEvent_Master{
		Info: m.Config.Info, Term: new(m.Config.Term), Cluster: new(m.Config.Cluster),
		ElectedTime:                     new(cluster.UnixSeconds(m.Config.Elected)),
		MaxCompletedFrameworks:          new(int32(max(0, m.Config.MaxCompletedFrameworks))),
		MaxCompletedTasksPerFramework:   new(int32(max(0, m.Config.MaxCompletedTasks))),
		MaxUnreachableTasksPerFramework: new(int32(max(0, m.Config.MaxUnreachableTasks))),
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
	for _, a := range known { // the previous leader may have failed before completing a removal or notifying frameworks
		if m.Registry.MemberRemoved(a.GetPeerId()) {
			m.EnsureGone(a.GetInfo().GetId().GetValue())
		}
		if a.GetStatus() != registry.Agent_ADMITTED && m.Now.Sub(time.Unix(0, a.GetSince())) < maxLeaderGap {
			m.invalidateInheritedStreams()
		}
	}
	m.Dirty.Maintenance = len(m.Windows) > 0
	m.Allocator.PauseForRecovery(m.Now, len(m.Recovered))
	m.ScheduleGC()
	if m.Config.Reclaim {
		m.roles.checkLending()
	}
}

// Aliases for the configuration and effect types of package cluster.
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
