package cluster

import (
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/problems"
	"muster/node/reports/problemclient"
)

// How many groups of one kind, and how many nodes of one group, the table shows.
const shownPerKind, shownNodes = 10, 20

func statusCommand() *cobra.Command {
	c := cli.QueryCommand("status", "Show the nodes and the problems of the cluster", showStatus)
	c.Long = `Lists the nodes, and then each problem with its cause and remedy, most severe first. Without a leader,
it shows what the queried node can see. Problems do not affect the exit code.`
	return c
}

func showStatus(c *cobra.Command, nodes *client.Client) error {
	var status struct {
		apitypes.NodesView
		problems.List
	}
	if err := nodes.GetJSON(c.Context(), "/muster/v1/nodes", &status.NodesView); err != nil {
		return err
	}
	states, err := resolve.AgentStates(c, nodes, status.NodesView)
	if err != nil {
		return err
	}
	if status.List, err = problemclient.GetThroughNode(nodes).List(c.Context(), status.NodesView, false); err != nil {
		// Scripts use this command to list the nodes, so the failure is only listed as a problem.
		s := &problems.Snapshot{Unchecked: map[string]string{"problems": err.Error()}}
		status.List = problems.Filter{}.Select(s, problems.Find(s))
		status.Partial = true
	}
	return output.Show(c, status, func(out *output.Printer) {
		printNodes(out, status.NodesView, states)
		printProblems(out, status.List)
	})
}

func printProblems(out *output.Printer, list problems.List) {
	if list.Counts[problems.Critical]+list.Counts[problems.Warning] == 0 {
		out.Line("\nNo problems.")
		if list.Counts[problems.Info] > 0 {
			out.Line("Review the following notices.")
		}
	}
	groups, hidden := list.Grouped()
	shown := map[problems.Kind]int{}
	for _, g := range groups {
		if shown[g.Kind]++; shown[g.Kind] > shownPerKind {
			hidden += g.Count
		} else {
			printGroup(out, g)
		}
	}
	if hidden > 0 {
		out.Line("\n%d more are not shown; -o json lists up to %d of each kind.", hidden, problems.DefaultLimit)
	}
	needsLogin := func(p problems.Problem) bool { return p.Cause == problems.LoginRequired }
	if list.Partial && !slices.ContainsFunc(list.Problems, needsLogin) {
		out.Line("\nThis list may be incomplete: the leader does not respond, or a node runs an earlier release.")
	}
}

func printGroup(out *output.Printer, g problems.Group) {
	if !g.Since.IsZero() {
		g.Summary += " (" + output.Since(g.Since) + ")"
	}
	if g.Silence.ID != "" {
		g.Summary += " [silenced for " + output.Duration(time.Until(g.Silence.Until)) + " by " + g.Silence.ID + "]"
	}
	out.Line("\n%-9s %s", string(g.Severity), g.Summary)
	if g.Count > 1 {
		out.Line("          %s", problems.JoinNames(g.Nodes, shownNodes))
		g.Cause = "for example, " + g.Node + ": " + g.Cause
	}
	out.Line("          %s\n          → %s", g.Cause, g.Remedy)
}
