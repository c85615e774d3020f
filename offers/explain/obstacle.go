package explain

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// Standing is the state of a framework's connection to the leader.
type Standing string

const (
	Active       Standing = "active"
	Away         Standing = "away"
	Awaited      Standing = "awaited"
	Admitting    Standing = "admitting"
	Disconnected Standing = "disconnected"
)

// inactiveDetails holds, for each inactive connection state, the text that explains why the framework receives no
// offers.
var inactiveDetails = map[Standing]string{
	Away:         "the node that serves its event stream has lost contact with the leader; offers resume when it reconnects",
	Awaited:      "the leader has changed, and the node that serves its event stream has not re-announced it yet",
	Admitting:    "its subscription is still being written to the replicated state",
	Disconnected: "it has no event stream; offers resume when it subscribes again",
}

// Situation holds the conditions that can block all offers for one role of a framework, regardless of the agents'
// resources.
type Situation struct {
	Standing   Standing
	Suppressed bool // the framework has suppressed offers for the role
	Awaiting   int  // number of agents that must re-register with a new leader before offers start
	Agents     int  // number of registered agents
}

// Obstacles returns the reasons that block all offers to the framework. Reasons that apply to individual agents come
// from the allocator.
func (s Situation) Obstacles() []*protocol.Explanation_Finding {
	var out []*protocol.Explanation_Finding
	add := func(reason, detail string) {
		out = append(out, &protocol.Explanation_Finding{Reason: proto.String(reason), Detail: proto.String(detail)})
	}
	if s.Standing != Active {
		add("not_active", inactiveDetails[s.Standing])
	}
	if s.Suppressed {
		add("suppressed", "it has suppressed offers for the role, until it sends REVIVE")
	}
	if s.Awaiting > 0 {
		add("awaiting_agents", fmt.Sprintf("all offers are paused until %s back after the leader change", pluralize(s.Awaiting, "more agent is", "more agents are")))
	}
	if s.Agents == 0 {
		add("no_agents", "no agent is registered")
	}
	return out
}
