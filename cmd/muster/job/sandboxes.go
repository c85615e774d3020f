package job

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/api/logsource"
	"muster/node/client"
	"muster/node/frameworks/jobs"
	"muster/offers/acl"
	"muster/offers/mesos/master"
)

// sandboxes finds the sandboxes of job tasks without the cluster's list of tasks, which has only the latest ones. It
// is safe for concurrent use.
type sandboxes struct {
	nodes     *client.Client
	framework func() (string, error)
	agents    *resolve.AgentClients
}

func newSandboxes(c *cobra.Command, nodes *client.Client) *sandboxes {
	agents := resolve.NewAgentClients(c, nodes)
	return &sandboxes{nodes: nodes, agents: agents, framework: sync.OnceValues(func() (string, error) {
		r, err := nodes.Get(c.Context(), master.Call_GET_FRAMEWORKS)
		for _, f := range r.GetGetFrameworks().GetFrameworks() {
			if info := f.GetFrameworkInfo(); info.GetPrincipal() == acl.BuiltInPrincipal && info.GetName() == "metronome" {
				return info.GetId().GetValue(), nil
			}
		}
		return "*", err // the framework was torn down
	})}
}

// source returns the location of a task's output.
func (s *sandboxes) source(t task) logs.Source {
	framework, err := s.framework()
	sandbox := logsource.SandboxPath(framework, t.ID)
	return logs.Source{Task: t.ID, Name: t.Host, Agent: t.Agent, Sandbox: sandbox, Err: err}
}

// locate returns a client for a task's agent, and the path of its sandbox there.
func (s *sandboxes) locate(t task) (agent *client.Client, dir string, err error) {
	at := s.source(t)
	if at.Err != nil {
		return nil, "", at.Err
	}
	if agent, err = s.agents.Get(t.Agent); err != nil {
		return nil, "", fmt.Errorf("node %s is unavailable: %w", t.Host, cli.DescribeError(err, s.nodes))
	}
	return agent, at.Sandbox, nil
}

func sandboxDeleted(t task) error {
	return fmt.Errorf("%s has deleted its sandbox, after gc_delay or because the disk was filling up", t.Host)
}

// itemErrors holds why items could not be read, by their numbers. One item's error does not hide the other items.
type itemErrors map[int]error

// summary returns nil if there are no errors. what names the missing data.
func (errs itemErrors) summary(what string, nodes *client.Client) error {
	if len(errs) == 0 {
		return nil
	}
	items := slices.Sorted(maps.Keys(errs))
	return fmt.Errorf("failed to read the %s of %s (%s); item %d: %v", what, output.Count(len(items), "item"),
		jobs.FormatItems(items), items[0], cli.DescribeError(errs[items[0]], nodes))
}
