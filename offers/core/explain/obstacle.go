package explain

import (
	"fmt"
	"slices"

	"muster/offers/protocol"
)

// ConnectionState is the state of a framework's connection to the leader.
type ConnectionState string

const (
	Active       ConnectionState = "active"
	Away         ConnectionState = "away"
	Awaited      ConnectionState = "awaited"
	Admitting    ConnectionState = "admitting"
	Disconnected ConnectionState = "disconnected"
)

// inactiveDetails holds, for each inactive connection state, the text that explains why the framework receives no
// offers.
var inactiveDetails = map[ConnectionState]string{
	Away:         "the node that serves its event stream has lost contact with the leader; offers resume when it reconnects",
	Awaited:      "the leader has changed, and the node that serves its event stream has not re-announced it yet",
	Admitting:    "its subscription is still being written to the replicated state",
	Disconnected: "it has no event stream; offers resume when it subscribes again",
}

// Conditions holds the conditions that can block all offers for one role of a framework, regardless of the agents'
// resources.
type Conditions struct {
	Connection    ConnectionState
	Suppressed    bool // the framework has suppressed offers for the role
	AwaitedAgents int  // number of agents that must re-register with a new leader before offers start
	Agents        int  // number of registered agents
}

// Obstacles returns the reasons that block all offers to the framework. Reasons that apply to individual agents come
// from the allocator.
func (s Conditions) Obstacles() []*protocol.Explanation_Finding {
	var out []*protocol.Explanation_Finding
	add := func(reason, detail string) {
		out = append(out, &protocol.Explanation_Finding{Reason: new(reason), Detail: new(detail)})
	}
	if s.Connection != Active {
		add("not_active", inactiveDetails[s.Connection])
	}
	if s.Suppressed {
		add("suppressed", "it has suppressed offers for the role, until it sends REVIVE")
	}
	if s.AwaitedAgents > 0 {
		add("awaiting_agents", fmt.Sprintf("all offers are paused until %s back after the leader change", pluralize(s.AwaitedAgents, "more agent is", "more agents are")))
	}
	if s.Agents == 0 {
		add("no_agents", "no agent is registered")
	}
	return out
}

// Reasons why no offer can meet a framework's requests, even if nodes become free.
const (
	RequestExceedsQuota = "request_exceeds_quota"
	RequestFitsNoNode   = "request_fits_no_node"
)

// BlockRequests makes a cause the first finding and the verdict of a role. The allocator's findings show only the
// consequences, such as declined offers.
func BlockRequests(r *protocol.Explanation_Role, reason, cause string) {
	r.Findings = slices.Insert(r.Findings, 0, &protocol.Explanation_Finding{Reason: new(reason), Detail: new(cause)})
	r.Verdict = new("It is waiting, but " + cause + ".")
}
