package doctor

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/network"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/network/diagnose"
	"muster/node/peers"
)

// maxNetworkFindings is how many different problems of the cluster network are listed.
const maxNetworkFindings = 15

// examineNetwork reports the problems of the cluster network on all nodes.
func examineNetwork(c *cobra.Command, nodes *client.Client, view peers.NodesView) []finding {
	all, err := network.AllStatuses(c, nodes)
	if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusNotFound {
		return nil // the daemon runs an earlier release
	}
	if err != nil {
		return []finding{{Check: "network", Verdict: warning, What: "not checked: " + err.Error()}}
	}
	return evaluateNetwork(all, view)
}

func evaluateNetwork(all peers.Everyone[diagnose.Status], view peers.NodesView) []finding {
	var self diagnose.Status
	noTasks := map[string]bool{} // peer IDs of the nodes that run no tasks
	for _, n := range view.Nodes {
		noTasks[string(n.Peer)] = n.NoTasks
		if i := slices.IndexFunc(all.Nodes, func(s diagnose.Status) bool { return n.Self && s.Node == n.Name }); i >= 0 {
			self = all.Nodes[i]
		}
	}
	inUse := slices.ContainsFunc(all.Nodes, func(s diagnose.Status) bool { return s.Enabled })
	var problems []diagnose.Problem // sorted by first occurrence
	affected := map[diagnose.Problem][]string{}
	for _, s := range all.Nodes {
		own := s.Problems
		if inUse && !s.Enabled && !noTasks[string(s.Peer)] {
			own = append(slices.Clip(own), diagnose.Problem{
				Verdict: diagnose.Warning, What: "outside the cluster network: " + s.Off, Do: diagnose.FixOutside,
			})
		}
		for _, p := range own {
			if affected[p] == nil {
				problems = append(problems, p)
			}
			affected[p] = append(affected[p], s.Node)
		}
	}
	var found []finding
	for _, p := range append(problems, diagnose.ClusterProblems(all.Nodes, len(all.Unreachable) == 0)...) {
		f := finding{Check: "network", Verdict: warning, What: p.What, Do: p.Do}
		if p.Check == "ingress" {
			f.Check = p.Check
		}
		if affected[p] != nil {
			f.What = output.Abridge(affected[p], ", ") + ": " + p.What
		}
		// Only problems of this node may affect the exit code.
		if p.Verdict == diagnose.Failed && slices.Contains(self.Problems, p) {
			f.Verdict = trouble
		}
		if len(found) < maxNetworkFindings || f.Verdict == trouble {
			found = append(found, f)
		}
	}
	if more := len(problems) - len(found); more > 0 {
		what := output.Count(more, "further problem")
		found = append(found, finding{Check: "network", Verdict: warning, What: what, Do: "see `muster network`"})
	}
	if len(found) > 0 {
		return found
	}
	what := "off: " + self.Off
	if self.Enabled {
		what = fmt.Sprintf("this node is %s, in a network of %s", self.Address, output.Count(self.Map.Nodes, "node"))
	}
	return []finding{{Check: "network", Verdict: fine, What: what}}
}
