package agents

import (
	"slices"
	"time"

	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/registry"
)

// Many unresponsive agents are more likely one fault of the network or the leader than many dead machines. Their tasks
// are then still running, and replacing them would add load just before all agents re-register. So the leader holds
// their timeouts, and then releases them in batches.
// Kubernetes: pkg/controller/nodelifecycle/node_lifecycle_controller.go, handleDisruption.

const (
	// An outage affects at least minOutageSize agents, and more than one in outageDivisor. The mesh has the same rule.
	minOutageSize, outageDivisor = 8, 4
	// maxOutageHold is the time after which a timeout is released although the outage continues.
	maxOutageHold = 15 * time.Minute
	// releaseBatches is the number of batches, one per holdCheckInterval, that would release all agents.
	releaseBatches = 100
	// censusInterval limits how often all agents are visited to count the unresponsive ones.
	censusInterval = time.Second
)

// OutageStore has one entry, OutageReleaseKey. It holds when an admin last ended an outage, in the format of
// time.Time.MarshalText.
const OutageStore, OutageReleaseKey = "outage", "released"

// Outage describes the current outage. The zero value means that there is none.
type Outage struct {
	Since        time.Time // when this leader began to hold timeouts
	Unresponsive int       // number of unresponsive agents
	Agents       int       // number of agents that are not unreachable, gone or temporary
	ReleaseAt    time.Time // when the leader starts to mark agents unreachable, unless more of them return
}

// outageState lasts from the first held timeout until none is left.
type outageState struct {
	began   time.Time // zero if there is no outage
	largeAt time.Time // when many agents were last unresponsive
	busyAt  time.Time // the same, or when many of them last returned
	batch   int       // number of timeouts that one check may release
}

// census is the latest count of the agents that are not temporary.
type census struct {
	taken               time.Time
	unresponsive, total int
}

func (c census) isOutage() bool {
	return c.unresponsive >= minOutageSize && c.unresponsive*outageDivisor > c.total
}

func isTemporary(info *mesos.AgentInfo) bool { return pool.IsTemporary(info.GetAttributes()) }

// takeCensus counts an agent as unresponsive after half of its timeout, because agents that fail together time out one
// after another. It counts only the latest agent of each node, so that one node cannot start or hide an outage.
func (m *Lifecycle) takeCensus() census {
	c := census{taken: m.Now}
	count := func(id, peer string, info *mesos.AgentInfo, unresponsive bool) {
		if isTemporary(info) || m.HasPendingChange(id) || peer != "" && m.peers[peer] != id {
			return
		}
		if c.total++; unresponsive {
			c.unresponsive++
		}
	}
	for id, a := range m.Agents {
		limit := max(m.Config.AgentTimeout/2, m.Config.AgentHeartbeat)
		if a.Link == nil {
			limit = min(m.Config.AgentTimeout, m.Config.ReregisterTimeout) / 2
		}
		count(id, a.Peer, a.Info, m.Now.Sub(a.LastContact) > limit+m.InputLag)
	}
	for id, r := range m.Recovered {
		count(id, r.Peer, r.Info, true)
	}
	return c
}

// holdForOutage reports whether a timeout belongs to an outage, and starts one if many agents are unresponsive. It
// closes the link of such an agent, so that its resources are no longer offered.
func (m *Lifecycle) holdForOutage(t *expiredTimeout) bool {
	if t.temporary || !t.due.After(m.releasedAt) {
		return false
	}
	if m.Now.Sub(m.census.taken) >= censusInterval {
		m.census = m.takeCensus()
	}
	o := &m.outage
	if m.census.isOutage() {
		if o.began.IsZero() {
			o.began, o.batch = m.Now, (m.census.total+releaseBatches-1)/releaseBatches
		}
		o.largeAt, o.busyAt = m.Now, m.Now
	}
	if o.began.IsZero() {
		return false
	}
	if a := m.Agents[t.agent]; a != nil {
		m.closeLink(a, "health check timed out")
	}
	return true
}

// recordReturns prolongs an outage while its agents return at least as fast as they would be released, because the
// others are probably queued behind them. Later timeouts do not count, or a flapping node could prolong it forever.
func (m *Lifecycle) recordReturns(returned []*expiredTimeout) {
	o, count := &m.outage, 0
	for _, t := range returned {
		if !t.fired.After(o.largeAt) {
			count++
		}
	}
	if count > 0 && count >= o.batch {
		o.busyAt = m.Now
	}
}

// releaseTime returns when a timeout may be released, if nothing changes. The limit counts from the timeout instead of
// the election, so a leader change does not restart it. A new leader still gives all agents time to re-register.
func (m *Lifecycle) releaseTime(t *expiredTimeout) time.Time {
	o, grace := &m.outage, m.Config.ReregisterTimeout
	limit := t.due.Add(maxOutageHold)
	if earliest := o.began.Add(min(grace, maxOutageHold)); limit.Before(earliest) {
		limit = earliest
	}
	if settled := o.busyAt.Add(grace); !m.census.isOutage() && settled.Before(limit) {
		return settled
	}
	return limit
}

func (m *Lifecycle) mayRelease(t *expiredTimeout) bool { return !m.Now.Before(m.releaseTime(t)) }

// Outage returns the current outage. Its counts are up to ten seconds old.
func (m *Lifecycle) Outage() Outage {
	if m.outage.began.IsZero() || len(m.held.queue) == 0 {
		return Outage{}
	}
	return Outage{
		Since: m.outage.began, Unresponsive: m.census.unresponsive, Agents: m.census.total,
		ReleaseAt: m.releaseTime(m.held.queue[0]),
	}
}

// IsOutageRelease reports whether op stores an admin's release. A Master must be notified when it is committed.
func IsOutageRelease(op *registry.Op) bool {
	return slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool { return e.GetStore() == OutageStore })
}

// ReleaseOutage marks all agents of the outage unreachable, regardless of any rate limit.
func (m *Lifecycle) ReleaseOutage() {
	if m.outage.began.IsZero() {
		return
	}
	m.outage, m.census = outageState{}, census{}
	for _, t := range m.takeHeld(func(*expiredTimeout) bool { return true }) {
		if t.applies() {
			t.mark()
		}
	}
}

// lastRelease returns when an admin last ended an outage. The previous leader may have failed before it had marked
// all agents. A missing or unreadable entry releases nothing.
func lastRelease(s *registry.State) (at time.Time) {
	if at.UnmarshalText(s.Entry(OutageStore, OutageReleaseKey)) != nil {
		return time.Time{}
	}
	return at
}
