package doctor

import (
	"fmt"

	"muster/node/peers"
)

// checkDuplicateNames finds unresponsive members that have the same name as a running member.
func checkDuplicateNames(nodes []peers.NodeView) (found []finding) {
	running := map[string]bool{}
	for _, n := range nodes {
		running[n.Name] = running[n.Name] || n.Alive
	}
	for _, n := range nodes {
		if !n.Alive && n.Name != "" && running[n.Name] {
			found = append(found, finding{
				Check: "names", Verdict: warning,
				What: fmt.Sprintf("an unresponsive member and a running one are both named %q", n.Name),
				Do:   "if the machine was reinstalled, remove its old membership: muster node remove " + string(n.Peer),
			})
		}
	}
	return found
}
