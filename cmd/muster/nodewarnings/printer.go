package nodewarnings

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/node/problems"
)

const (
	timeout = 15 * time.Second // the leader stops waiting for nodes much earlier
	// waitDelay is how long a deployment may have no task before the Printer looks for unfit nodes.
	waitDelay = 5 * time.Second
)

// Printer prints the warnings of each node once. It is not safe for concurrent use.
type Printer struct {
	cmd     *cobra.Command
	nodes   *client.Client
	checked map[string]bool // by agent ID

	began     time.Time
	explained bool // ExplainWait has been called
}

// New returns a Printer for one deployment.
func New(c *cobra.Command, nodes *client.Client) *Printer {
	return &Printer{cmd: c, nodes: nodes, checked: map[string]bool{}, began: time.Now()}
}

// AgentsOf returns the IDs of the agents that have tasks of a service, which may be nil.
func AgentsOf(a *marathon.App) (agents []string) {
	if a == nil || a.Tasks == nil {
		return nil
	}
	for _, t := range *a.Tasks {
		agents = append(agents, t.SlaveID)
	}
	return agents
}

// Print prints the warnings of the agents that it has not checked yet. A failure is only a warning too. The
// result reports whether it made a request.
func (p *Printer) Print(agents []string) (requested bool) {
	query := url.Values{}
	for _, id := range agents {
		if id != "" && !p.checked[id] && len(query[problems.AgentParameter]) < problems.MaxWarnedAgents {
			p.checked[id] = true
			query.Add(problems.AgentParameter, id)
		}
	}
	if len(query) == 0 {
		return p.explainWait()
	}

	ctx, cancel := context.WithTimeout(p.cmd.Context(), timeout)
	defer cancel()
	var list problems.List
	err := p.nodes.GetJSON(ctx, problems.Path+"?"+query.Encode(), &list)
	if err != nil && !isDenied(err) && p.cmd.Context().Err() == nil {
		output.Notef(p.cmd, "warning: failed to check the nodes for problems: %v", err)
	}
	p.printGrouped(list.NodeWarnings)
	return true
}

func (p *Printer) explainWait() (requested bool) {
	if p.explained || len(p.checked) > 0 || time.Since(p.began) < waitDelay {
		return false
	}
	p.explained = true
	for _, line := range ExplainWait(p.cmd.Context(), p.nodes) {
		output.Notef(p.cmd, "%s", line)
	}
	return true
}

// isDenied reports whether the user may not read the problems.
func isDenied(err error) bool {
	return cli.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden)
}

// printGrouped prints a warning that several nodes share once.
func (p *Printer) printGrouped(warnings []problems.NodeWarning) {
	var distinct []problems.NodeWarning
	nodes := map[problems.NodeWarning][]string{}
	for _, w := range warnings {
		key := problems.NodeWarning{Cause: w.Cause, Remedy: w.Remedy}
		if nodes[key] == nil {
			distinct = append(distinct, key)
		}
		nodes[key] = append(nodes[key], w.Node)
	}
	for _, w := range distinct {
		output.Notef(p.cmd, "warning: on %s, %s", output.JoinTruncated(nodes[w], ", "), w.Cause)
		output.Notef(p.cmd, "  → %s", w.Remedy)
	}
}
