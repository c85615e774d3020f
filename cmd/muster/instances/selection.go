package instances

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/service"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// Commands returns subcommands of "service".
func Commands() []*cobra.Command { return []*cobra.Command{logsCommand(), execCommand()} }

// selection is a service with the nodes that a command applies to.
type selection struct {
	app      *marathon.App
	filtered bool
	table    cli.NodeTable // empty if there is no filter and the table is unavailable
	view     apitypes.NodesView
	byAgent  map[string]selectedNode
}

type selectedNode struct {
	name             string
	matches, offline bool
}

// selectNodes reads a service and its nodes. The number of requests does not depend on the number of instances.
func selectNodes(c *cobra.Command, nodes *client.Client, id string, filter *cli.NodeFilter) (s *selection, err error) {
	s = &selection{filtered: !filter.IsZero(), byAgent: map[string]selectedNode{}}
	if s.app, err = service.GetApp(c, nodes, id); err != nil {
		return nil, err
	}
	query := filter.Query()
	query.Set("service", s.app.ID)
	if s.table, err = cli.GetNodeTable(c.Context(), nodes, query); err != nil && s.filtered {
		return nil, err
	} else if err != nil && !errors.Is(err, cli.ErrNoNodeTable) {
		s.table.Warning = "failing instances may be missing: " + err.Error()
	}
	if s.view, err = resolve.Nodes(c.Context(), nodes); err != nil {
		return nil, err
	}
	for _, n := range s.view.Nodes {
		s.byAgent[n.AgentID] = selectedNode{name: n.Name, offline: !n.Alive}
	}
	for _, r := range s.table.Rows {
		s.byAgent[r.Agent] = selectedNode{name: r.Name, matches: true, offline: r.Offline()}
	}
	return s, nil
}

// check rejects a filter that selects nothing, or that names a node without the service.
func (s *selection) check(c *cobra.Command) error {
	if s.table.Warning != "" {
		output.Notef(c, "muster: warning: %s", s.table.Warning)
	}
	if len(s.table.Unmatched) > 0 || s.filtered && len(s.table.Rows) == 0 {
		return fmt.Errorf("%s has no instance on %s: see `muster node status --service %[1]s`",
			s.app.ID, cmp.Or(output.JoinTruncated(s.table.Unmatched, " or "), "a node that matches the selectors"))
	}
	return nil
}

func (s *selection) includes(agent string) bool { return !s.filtered || s.byAgent[agent].matches }

func (s *selection) nodeName(t marathon.Task) string {
	return cmp.Or(s.byAgent[t.SlaveID].name, t.Host)
}

// tasks returns the current instances on the selected nodes.
func (s *selection) tasks() []marathon.Task {
	return slices.DeleteFunc(slices.Clone(*s.app.Tasks), func(t marathon.Task) bool { return !s.includes(t.SlaveID) })
}

// hasOfflineTask reports whether a current or exited task is on an offline node.
func (s *selection) hasOfflineTask() bool {
	for _, e := range s.app.Exited {
		if s.byAgent[e.Agent].offline {
			return true
		}
	}
	return slices.ContainsFunc(s.tasks(), func(t marathon.Task) bool { return s.byAgent[t.SlaveID].offline })
}

// offlineNodes returns the sorted names of the selected nodes that are offline.
func (s *selection) offlineNodes() (names []string) {
	for _, t := range s.tasks() {
		if s.byAgent[t.SlaveID].offline {
			names = append(names, s.nodeName(t))
		}
	}
	for _, r := range s.table.Rows {
		if s.byAgent[r.Agent].offline {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
