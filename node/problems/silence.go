package problems

import (
	"cmp"
	"slices"
	"time"
)

// SilenceMark identifies the silence that keeps a problem from being sent to webhooks.
type SilenceMark struct {
	ID    string    `json:"id"`
	Until time.Time `json:"until"`
}

// Silence matches the problems that satisfy all of its non-empty conditions.
type Silence struct {
	SilenceMark
	Kind    Kind
	Service string          // an owner or a group; only a group if it ends with a slash
	Nodes   map[string]bool // peer IDs and names; nil if the silence has no selector
}

// Exists reports whether k is one of the kinds.
func (k Kind) Exists() bool { return kinds[k].severity != "" }

func (s Silence) matches(p *Problem) bool {
	if s.Kind != "" && s.Kind != p.Kind || s.Nodes != nil && !s.selectsNodesOf(p) {
		return false
	}
	return s.Service == "" || p.belongsTo(s.Service)
}

// selectsNodesOf reports whether the silence selects a problem's node, or all nodes that explain a secondary one.
func (s Silence) selectsNodesOf(p *Problem) bool {
	if p.Node != "" {
		return s.Nodes[cmp.Or(p.NodeID, p.Node)]
	}
	return len(p.nodes) > 0 && !slices.ContainsFunc(p.nodes, func(id string) bool { return !s.Nodes[id] })
}

// markSilenced marks a problem with the matching silence that lasts longest.
func (s *Snapshot) markSilenced(p *Problem) {
	for _, silence := range s.Silences {
		if silence.Until.After(s.Time) && silence.Until.After(p.Silence.Until) && silence.matches(p) {
			p.Silence = silence.SilenceMark
		}
	}
}
