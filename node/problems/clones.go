package problems

import (
	"cmp"
	"fmt"
	"slices"

	"al.essio.dev/pkg/shellescape"
)

// Clone is a machine that the reporting node rejects because another machine has, or had, the same identity.
type Clone struct {
	Peer    string `json:"peer"`
	ID      string `json:"id,omitempty"`
	Address string `json:"address,omitempty"` // "" if it connects through a relay
}

func (f *findings) checkClones(s *Snapshot) {
	listed := map[[2]string]bool{}
	for reporter, r := range s.currentReports() {
		for _, c := range r.Clones[:min(len(r.Clones), maxPerReport)] {
			i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Peer == c.Peer })
			if i < 0 || listed[[2]string{c.Peer, c.ID}] {
				continue
			}
			n, from := s.Nodes[i], cmp.Or(c.Address, "a relay")
			if reporter.inQuorum() {
				listed[[2]string{c.Peer, c.ID}] = true
				f.addClone(n, c.ID, from)
			} else if !slices.ContainsFunc(s.Nodes, func(o Node) bool { return o.inQuorum() && o.Peer != c.Peer }) {
				// Only workers see a clone of the only voter. A worker's report is never a problem of another node.
				p := f.addNode(NodeUnhealthy, reporter, "it rejects a clone of the only voter, which connects from %s", from)
				p.part, p.Remedy = "clone", "turn the clone off"
				break
			}
		}
	}
}

func (f *findings) addClone(n Node, id, from string) {
	p := f.addNode(NodeCloned, n, "it connects from %s, and another machine used the same identity first", from)
	p.part = id
	p.Remedy = fmt.Sprintf("turn it off; if it is the original, turn the other machine off instead, and "+
		"run `muster node accept %s --machine %s`", shellescape.Quote(p.Subject.Name), shellescape.Quote(id))
}
