package placement

import (
	"strings"
	"testing"

	"muster/node/frameworks/definition"
)

func TestRefusalNamesTheSpareVolumesThatCauseIt(t *testing.T) {
	const wipe = "the spare volume a counts as an instance there; to delete it, run `muster service wipe /db a`"
	for _, c := range []struct {
		constraint string
		running    int
		spares     string
		want       string
	}{
		{"hostname UNIQUE", 0, "a", wipe},
		{"@zone UNIQUE", 0, "a", wipe},
		{"hostname UNIQUE", 1, "a", "an instance already runs there"},
		{"hostname UNIQUE", 0, "b a", "the spare volumes a, b count as instances there"},
		{"hostname MAX_PER 2", 1, "a", wipe},
		{"hostname MAX_PER 2", 2, "a", "3 instances already run there"},
		{"hostname GROUP_BY 2", 0, "a", wipe},
		{"hostname GROUP_BY 2", 1, "a", "other nodes have fewer instances"},
	} {
		r := &Request{App: &definition.App{ID: "/db", Constraints: []definition.Constraint{strings.Fields(c.constraint)}}}
		n, other := &Node{Agent: "1", Host: "n1", Zone: "east"}, &Node{Agent: "2", Host: "n2", Zone: "west"}
		r.AddSpare(other.Agent, other.ConstraintValues(r.App.Constraints), "0")
		if strings.Contains(c.constraint, "GROUP_BY") {
			r.Nodes = map[string]*Node{"3": {Agent: "3", Host: "n3"}}
		}
		for range c.running {
			r.Add(n.Agent, n.ConstraintValues(r.App.Constraints))
		}
		for _, id := range strings.Fields(c.spares) {
			r.AddSpare(n.Agent, n.ConstraintValues(r.App.Constraints), id)
		}
		if got := r.unmetConstraint(n); !strings.Contains(got, c.want) {
			t.Errorf("%s with %d instances and the spares %q: got %q, want %q", c.constraint, c.running, c.spares, got, c.want)
		}
	}
}
