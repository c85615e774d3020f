package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/monitoring/problemclient"
	"muster/node/problems"
	"muster/offers/mesos/master"
)

// How many groups of one kind are shown, and how many nodes of one group or of the cluster.
const shownPerKind, shownNodes = 10, 20

func statusCommand() *cobra.Command {
	c := cli.QueryCommand("status", "Show what is wrong and why, the leader, capacity and service health", showStatus)
	c.Long = `Lists each problem with its cause and remedy, most severe first. Then it shows the leader, the allocated
resources, and the nodes with the health of their services. Without a leader, it shows what the queried node can see.
Problems do not affect the exit code. A pipe gets addresses instead of usage and health, unless you pass -o wide.`
	c.Example = `  muster status
  muster status -o json`
	return c
}

func showStatus(c *cobra.Command, nodes *client.Client) (err error) {
	var status struct {
		nodeList
		problems.List
	}
	filter, forScript := &cli.NodeFilter{}, output.IsForScript(c)
	if forScript {
		filter = nil
	}
	var view apitypes.NodesView
	if err := nodes.GetJSON(c.Context(), nodesPath, &view); err != nil {
		return err
	}

	// The leader may wait for the nodes' reports, so fetch the problems and the nodes' details concurrently.
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	var listing errgroup.Group
	listing.Go(func() (err error) {
		status.List, err = problemclient.GetThroughNode(nodes).List(ctx, view, false)
		return err
	})
	status.nodeList, err = describeNodes(c, nodes, view, filter)
	if err != nil {
		cancel()
		_ = listing.Wait() // only the first error is reported
		return err
	}
	if err := listing.Wait(); err != nil {
		// Scripts use this command to list the nodes, so the failure is only listed as a problem.
		s := &problems.Snapshot{Unchecked: map[string]string{"problems": err.Error()}}
		status.List = problems.Filter{}.Select(s, problems.Find(s))
		status.Partial = true
	}
	return output.Show(c, status, func(out *output.Printer) {
		if len(status.Problems) == 0 && !status.Partial { // scripts expect this verdict on the last line
			printOverview(out, status.nodeList, forScript)
			out.Line("\nNo problems.")
			return
		}
		printProblems(out, status.List)
		printOverview(out, status.nodeList, forScript)
	})
}

// printOverview omits a long table at a terminal, where it would push the problems off the screen.
func printOverview(out *output.Printer, list nodeList, forScript bool) {
	var agents []*master.Response_GetAgents_Agent
	up := 0
	for _, n := range list.Nodes {
		if agents = append(agents, n.agent); n.Alive {
			up++
		}
	}
	summary := fmt.Sprintf("Nodes: %d of %d up.", up, len(list.Nodes))
	if leader := cli.LeaderName(list.NodesView); leader != "" {
		cpus, mem := describeAllocation(agents...)
		summary += fmt.Sprintf(" Leader: %s. Allocated: %s CPUs, %s memory.", leader, cpus, mem)
	}
	if forScript { // the header stays on the first line if there are no problems
		list.print(out, scriptColumns)
		out.Line("\n%s", summary)
	} else if out.Line("%s\n", summary); len(list.Nodes) > shownNodes && output.Width(out.W) > 0 {
		out.Line("`muster node list` shows each node.")
	} else {
		list.print(out, statusColumns)
	}
}

// printProblems ends each paragraph with an empty line.
func printProblems(out *output.Printer, list problems.List) {
	if list.Counts[problems.Critical]+list.Counts[problems.Warning] == 0 {
		switch {
		case slices.ContainsFunc(list.Problems, isSinglePointOfFailure):
			out.Line("No problems.\nHowever, the cluster has a single point of failure. Review the following notices.\n")
		case list.Counts[problems.Info] > 0:
			out.Line("No problems.\nReview the following notices.\n")
		default:
			out.Line("No problems.\n")
		}
	}
	entries, hidden := list.Entries()
	hidden += printEntries(out, entries)
	if hidden > 0 {
		out.Line("%d more are not shown; -o json lists up to %d of each kind.\n", hidden, problems.DefaultLimit)
	}
	needsLogin := func(p problems.Problem) bool { return p.Cause == problems.LoginRequired }
	if list.Partial && !slices.ContainsFunc(list.Problems, needsLogin) {
		out.Line("This list may be incomplete: the leader or a node does not respond.\n")
	}
}

func isSinglePointOfFailure(p problems.Problem) bool {
	return p.Kind == problems.SingleVoter || p.Kind == problems.NoRelay || p.Kind == problems.SinglePointOfFailure
}
