package agents

import (
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// PollInterval is how often the agents are read while something waits for one. No event announces their changes.
const PollInterval = 2 * time.Second

// State tells whether an agent can start tasks.
type State string

// The values of State.
const (
	Active      State = "active"
	Deactivated State = "deactivated"
	Unreachable State = "unreachable"
	Draining    State = "draining"
)

// Member is an agent of the cluster.
type Member struct {
	*placement.Node
	State State
}

// Table holds the agents as of the last Refresh. It is not safe for concurrent use.
type Table struct {
	ByID   map[string]Member
	Source []*registry.Agent // sorted by ID; immutable, so that equal pointers mean equal agents

	policy   *placement.Policy
	onChange func(agent string)

	machines     []placement.Machine // see RecentMachines
	machinesRead time.Time

	unresponsive map[string]bool // see Unresponsive
	livenessRead bool
}

// NewTable returns an empty Table. Refresh calls onChange for each agent that has changed.
func NewTable(policy *placement.Policy, onChange func(agent string)) *Table {
	return &Table{ByID: map[string]Member{}, policy: policy, onChange: onChange}
}

func stateOf(a *registry.Agent) State {
	switch {
	case a.GetStatus() == registry.Agent_UNREACHABLE:
		return Unreachable
	case a.GetDrainInfo() != nil:
		return Draining
	case a.GetDeactivated():
		return Deactivated
	}
	return Active
}

func idOf(a *registry.Agent) string { return a.GetInfo().GetId().GetValue() }

// Refresh reads the agents.
func (t *Table) Refresh() {
	old, source := t.Source, t.policy.Agents()
	t.Source = source
	if len(old) > 0 && len(old) == len(source) && &old[0] == &source[0] {
		return
	}
	for len(old)+len(source) > 0 {
		switch {
		case len(old) > 0 && len(source) > 0 && old[0] == source[0]:
			old, source = old[1:], source[1:]
		case len(source) == 0 || (len(old) > 0 && idOf(old[0]) <= idOf(source[0])):
			delete(t.ByID, idOf(old[0]))
			t.onChange(idOf(old[0]))
			old = old[1:]
		default:
			m := Member{placement.NodeOf(source[0].GetInfo()), stateOf(source[0])}
			if source[0].GetStatus() != registry.Agent_GONE && (m.State != Unreachable || !m.Temporary()) {
				t.ByID[m.Agent] = m
			}
			t.onChange(m.Agent)
			source = source[1:]
		}
	}
}

// List returns the agents, sorted by ID.
func (t *Table) List() []Member {
	all := make([]Member, 0, len(t.ByID))
	for _, a := range t.Source {
		if m, exists := t.ByID[idOf(a)]; exists {
			all = append(all, m)
		}
	}
	return all
}

// Stored returns the record of an agent, which may be gone, or nil.
func (t *Table) Stored(agent string) *registry.Agent {
	at, found := slices.BinarySearchFunc(t.Source, agent, func(a *registry.Agent, id string) int {
		return strings.Compare(idOf(a), id)
	})
	if !found {
		return nil
	}
	return t.Source[at]
}

// Named returns one agent for each host name that the cluster has, and prefers those that are reachable.
func (t *Table) Named(hosts ...string) []string {
	found := map[string]string{}
	for n := 0; len(hosts) > 0 && n < len(t.Source); n++ {
		m, known := t.ByID[idOf(t.Source[n])]
		if known && slices.Contains(hosts, m.Host) && (found[m.Host] == "" || m.State != Unreachable) {
			found[m.Host] = m.Agent
		}
	}
	return slices.Sorted(maps.Values(found))
}

// Gone returns the agents that an operator has declared gone.
func (t *Table) Gone() map[string]bool {
	gone := map[string]bool{}
	for _, a := range t.policy.Agents() {
		if a.GetStatus() == registry.Agent_GONE {
			gone[idOf(a)] = true
		}
	}
	return gone
}

// IsGone reports whether an operator had declared an agent gone at the last Refresh.
func (t *Table) IsGone(agent string) bool {
	a := t.Stored(agent)
	return a != nil && a.GetStatus() == registry.Agent_GONE
}

// IsTemporary reports whether an agent belongs to a temporary node.
func (t *Table) IsTemporary(agent string) bool {
	t.Refresh()
	at, found := slices.BinarySearchFunc(t.Source, agent, func(a *registry.Agent, id string) int {
		return strings.Compare(idOf(a), id)
	})
	return found && placement.NodeOf(t.Source[at].GetInfo()).Temporary()
}

// PoolMismatch returns why a definition may not use an agent's pool. It returns "" if it may, or if the agent or the
// definition is unknown.
func (t *Table) PoolMismatch(a *definition.App, agent string) string {
	t.Refresh()
	if m, known := t.ByID[agent]; known && a != nil {
		return m.PoolMismatch(a)
	}
	return ""
}

// RecentMachines returns the agents with their resources, as the leader last saw them. It reads them at most once a
// second.
func (t *Table) RecentMachines(now time.Time) []placement.Machine {
	if t.machines == nil || now.Sub(t.machinesRead).Abs() >= time.Second {
		t.machines = t.policy.Unoffered()
		t.machinesRead = now
	}
	return t.machines
}

// Unresponsive returns the agents whose nodes do not respond. It reads them on first use after ResetLiveness, so that
// all decisions of one round agree.
func (t *Table) Unresponsive() map[string]bool {
	if !t.livenessRead {
		t.unresponsive = t.policy.Unresponsive()
		t.livenessRead = true
	}
	return t.unresponsive
}

// ResetLiveness must be called before each round of decisions or status reports.
func (t *Table) ResetLiveness() { t.livenessRead = false }

// Responds reports whether an agent's node responds.
func (t *Table) Responds(agent string) bool { return !t.Unresponsive()[agent] }

// IsReachable reports whether an agent is in the cluster, and can receive requests.
func (t *Table) IsReachable(agent string) bool {
	m, known := t.ByID[agent]
	return known && m.State != Unreachable && t.Responds(agent)
}
