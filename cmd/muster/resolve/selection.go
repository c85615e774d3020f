package resolve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

// selectorValue is the value of --node, through which Select finds all selectors of a command.
type selectorValue struct {
	pflag.Value
	filter *cli.NodeFilter
}

// AddSelectors adds the flags with which every command selects tasks and instances by their nodes.
func AddSelectors(c *cobra.Command) {
	filter := &cli.NodeFilter{}
	cli.AddNodeFilterFlags(c, filter)
	node := c.Flags().Lookup("node")
	node.Value = selectorValue{node.Value, filter}
}

// Selectors returns the values of a command's selectors. They are empty if it has none.
func Selectors(c *cobra.Command) *cli.NodeFilter {
	if f := c.Flags().Lookup("node"); f != nil {
		if v, ok := f.Value.(selectorValue); ok {
			return v.filter
		}
	}
	return &cli.NodeFilter{}
}

// Selection holds the nodes that a command's selectors match. The zero value includes all nodes.
type Selection struct {
	cli.NodeTable // empty if there is no selector and the table is unavailable
	Filtered      bool
	View          apitypes.NodesView

	query   url.Values
	byAgent map[string]selectedNode
}

type selectedNode struct {
	name             string
	matches, offline bool
}

// Select evaluates a command's selectors. It fails if they match no node, and makes no request if there are none.
func Select(c *cobra.Command, nodes *client.Client) (*Selection, error) {
	if Selectors(c).IsZero() {
		return &Selection{}, nil
	}
	s, err := SelectOfService(c, nodes, "")
	if err == nil && s.Misses() {
		err = fmt.Errorf("the cluster has no tasks on %s", s.DescribeMiss(slices.Collect(maps.Keys(s.byAgent))))
	}
	return s, err
}

// SelectOfService evaluates a command's selectors among the nodes of a service, or all nodes if service is empty. The
// caller checks Misses.
func SelectOfService(c *cobra.Command, nodes *client.Client, service string) (s *Selection, err error) {
	s = &Selection{query: Selectors(c).Query(), byAgent: map[string]selectedNode{}}
	s.Filtered = len(s.query) > 0
	if s.View, err = Nodes(c.Context(), nodes); err != nil {
		return nil, err
	}
	query := maps.Clone(s.query)
	if service != "" {
		query.Set("service", service)
	}
	if s.Filtered {
		query.Set("values", "true")
	}
	s.NodeTable, err = cli.GetNodeTable(c.Context(), nodes, query)
	if err == nil && len(s.Unmatched) > 0 { // tables also show host names and agent IDs
		if query["name"], err = s.resolveUnmatched(); err == nil {
			s.NodeTable, err = cli.GetNodeTable(c.Context(), nodes, query)
		}
	}
	if err != nil && s.Filtered {
		return nil, err
	} else if err != nil {
		s.Warning = "failing instances may be missing: " + err.Error()
	}
	for _, n := range s.View.Nodes {
		s.byAgent[n.AgentID] = selectedNode{name: n.Name, offline: !n.Alive}
	}
	for _, r := range s.Rows {
		s.byAgent[r.Agent] = selectedNode{name: r.Name, matches: true, offline: r.Offline()}
	}
	delete(s.byAgent, "") // nodes without an agent
	return s, nil
}

// resolveUnmatched returns the values of --node, with the names of nodes in place of their other identifiers.
func (s *Selection) resolveUnmatched() ([]string, error) {
	names := slices.Clone(s.query["name"])
	for i, text := range names {
		if !slices.Contains(s.Unmatched, text) {
			continue
		}
		n, err := apitypes.ResolveNode(s.View.Nodes, apitypes.NodeView.Identifiers, text)
		if e, ok := errors.AsType[*apitypes.NameError](err); ok && e.Several {
			return nil, fmt.Errorf("--node: %w", err)
		}
		names[i] = cmp.Or(n.Name, text) // the table reports an unknown name
	}
	return names, nil
}

// Includes reports whether the node of an agent is selected.
func (s *Selection) Includes(agent string) bool { return !s.Filtered || s.byAgent[agent].matches }

// IncludesNode is like Includes for the name of a node.
func (s *Selection) IncludesNode(name string) bool {
	return !s.Filtered || slices.ContainsFunc(s.Rows, func(r nodetable.Row) bool { return r.Name == name })
}

// NodeName returns the name of an agent's node, or host if that is unknown.
func (s *Selection) NodeName(agent, host string) string { return cmp.Or(s.byAgent[agent].name, host) }

// IsOffline reports whether the node of an agent is known to be offline.
func (s *Selection) IsOffline(agent string) bool { return s.byAgent[agent].offline }

// Misses reports whether the selectors match no node, or name one that they do not match.
func (s *Selection) Misses() bool { return len(s.Unmatched) > 0 || s.Filtered && len(s.Rows) == 0 }

// Check returns an error if there are selectors, and they include none of the agents that have instances of subject.
func (s *Selection) Check(subject string, agents []string) error {
	if s.Misses() || s.Filtered && !slices.ContainsFunc(agents, s.Includes) {
		return fmt.Errorf("%s has no instance on %s", subject, s.DescribeMiss(agents))
	}
	return nil
}

// DescribeMiss completes a message such as "web is not running on". It names the selectors that have matched nothing,
// and then the values in use or the nodes of agents.
func (s *Selection) DescribeMiss(agents []string) string {
	var given, choices []string
	for _, agent := range agents {
		if agent != "" {
			choices = append(choices, s.NodeName(agent, agent))
		}
	}
	kind := "node"
	for _, name := range slices.Sorted(maps.Keys(s.query)) {
		given = append(given, name+" "+strings.Join(s.query[name], " or "))
		unknown := func(value string) bool { return !slices.Contains(s.Values[name], value) }
		listed := slices.Contains([]string{"pool", "site", "label", "version"}, name)
		if listed && slices.ContainsFunc(s.query[name], unknown) {
			kind, choices = name, slices.Clone(s.Values[name])
		}
	}
	missed := "a node that matches " + strings.Join(given, " and ")
	if len(s.Unmatched) > 0 {
		missed = output.JoinTruncated(s.Unmatched, " or ")
	} else if len(s.query) == 1 && s.query.Has("name") {
		missed = output.JoinTruncated(s.query["name"], " or ")
	}
	slices.Sort(choices)
	existing := cmp.Or(output.JoinTruncated(slices.Compact(choices), ", "), "none")
	return fmt.Sprintf("%s; %ss to select: %s", missed, kind, existing)
}

// AgentsOf returns the agents of a service's current and exited instances.
func AgentsOf(a *marathon.App) (agents []string) {
	for _, t := range *a.Tasks {
		agents = append(agents, t.SlaveID)
	}
	for _, e := range a.Exited {
		agents = append(agents, e.Agent)
	}
	return agents
}

// TaskOf returns the ID of an instance's task, or of a pod's first container. Unlike t.ID, it changes at each start.
func TaskOf(t marathon.Task) string {
	if len(t.Containers) > 0 {
		return t.Containers[0].Task
	}
	return t.ID
}
