package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/p2p/identity"
)

// optionalTableTimeout limits the wait for the node table if the nodes can be listed without it.
const optionalTableTimeout = 10 * time.Second

const nodesPath = "/muster/v1/nodes"

func nodeListCommand() *cobra.Command {
	var filter cli.NodeFilter
	c := cli.QueryCommand("list", "List and filter nodes", func(c *cobra.Command, nodes *client.Client) error {
		if filter.IsZero() && output.IsForScript(c) {
			if err := showMembers(c, nodes); !cli.HasStatus(err, http.StatusForbidden) { // only admins may read them
				return err
			}
		}
		list, err := fetchNodes(c, nodes, &filter)
		if err != nil {
			return err
		}
		columns, members := defaultColumns, []listedMember{}
		if output.IsWide(c) {
			columns = slices.Concat(defaultColumns, wideColumns)
		}
		if output.WantsJSON(c) || list.hasLeader {
			if members, err = list.addMembers(c, nodes, filter.IsZero()); err != nil {
				return err
			}
		}
		list.warn(c)
		return output.Show(c, members, func(out *output.Printer) { list.print(out, columns) })
	})
	c.Long = `CPUS and MEM are allocated of the total, and DISK is the usage of the data directory's file system.
-o wide adds sites, addresses, IDs and join tokens. Without a leader, it shows what the queried node can see.
A pipe gets only the membership records, unless you filter or pass -o wide.`
	c.Example = `  muster node list --with-label country=no --health unhealthy`
	cli.AddNodeFilterFlags(c, &filter)
	filter.AddFlag(c, "offline-for", "offline_for", "select the nodes whose last contact was at least `DURATION` ago")
	filter.AddFlag(c, "service", "service", "select the nodes of this `SERVICE`, and show only its health")
	return c
}

// showMembers prints the table that scripts expect from `node list`. Its ROLE is the configured one.
func showMembers(c *cobra.Command, nodes *client.Client) error {
	return cli.Show(c, nodes, membersPath, func(out *output.Printer, members []apitypes.MemberInfo) {
		r, _ := nodes.Get(c.Context(), master.Call_GET_AGENTS) // this table needs no permission to list agents
		unusable := map[string]string{}
		for _, a := range r.GetGetAgents().GetAgents() {
			if !a.GetActive() {
				unusable[a.GetAgentInfo().GetId().GetValue()] = strings.Join(a.GetWithheld(), "; ")
			}
		}
		var rows [][]string
		var notes []string
		for _, m := range members {
			state := "up"
			if !m.Alive {
				state = "unresponsive"
			} else if why := unusable[m.AgentID]; why != "" {
				state, notes = "up, cannot run tasks", append(notes, m.Name+": "+why)
			}
			rows = append(rows, []string{
				m.Name, m.Role, state, m.Joined.Local().Format(time.DateTime), m.Token, m.Peer,
				cmp.Or(m.Pool, pool.Default), formatLabels(m.Labels),
			})
		}
		out.Table([]string{"NAME", "ROLE", "STATE", "JOINED", "TOKEN", "PEER", "POOL", "LABELS"}, rows)
		for _, note := range notes {
			out.Line("\n%s", note)
		}
	})
}

// fetchNodes returns the nodes that match filter. With a nil filter, it does not read the leader's node table.
func fetchNodes(c *cobra.Command, nodes *client.Client, filter *cli.NodeFilter) (nodeList, error) {
	var view apitypes.NodesView
	if err := nodes.GetJSON(c.Context(), nodesPath, &view); err != nil {
		return nodeList{}, err
	}
	return describeNodes(c, nodes, view, filter)
}

// describeNodes is fetchNodes for a caller that already has the members.
func describeNodes(
	c *cobra.Command, nodes *client.Client, view apitypes.NodesView, filter *cli.NodeFilter,
) (nodeList, error) {
	list := nodeList{NodesView: view}
	agents, err := resolve.AgentStates(c, nodes, list.NodesView)
	var rows []nodetable.Row
	if list.hasLeader = agents.ByID != nil; err == nil && filter != nil && (list.hasLeader || !filter.IsZero()) {
		rows, list.warning, err = fetchNodeRows(c, nodes, filter)
	}
	list.Nodes = joinNodes(list.NodesView, rows, filter == nil || filter.IsZero())
	for i, n := range list.Nodes {
		list.Nodes[i].agent, list.Nodes[i].agentState = agents.ByID[n.AgentID], agents.StateOf(n.NodeView)
	}
	return list, err
}

func (l nodeList) warn(c *cobra.Command) {
	if l.warning != "" {
		output.Notef(c, "muster: warning: %s", l.warning)
	}
}

// listedMember is a node in the JSON output of `muster node list`.
type listedMember struct {
	apitypes.MemberInfo
	Status *nodeStatus     `json:"status,omitempty"`
	Agent  json.RawMessage `json:"agent,omitempty"` // in Mesos's encoding
}

// addMembers adds the replicated record to each node, and returns the members. With all, these include the members
// that are not in the list. Only admins may read the records, so other users get what the list already has.
func (l *nodeList) addMembers(c *cobra.Command, nodes *client.Client, all bool) ([]listedMember, error) {
	members, isMember, byPeer := []listedMember{}, map[string]bool{}, map[string]*nodeStatus{}
	err := nodes.GetJSON(c.Context(), membersPath, &members)
	if cli.HasStatus(err, http.StatusForbidden) {
		for _, n := range l.Nodes {
			m := apitypes.MemberInfo{Peer: string(n.Peer), Name: n.Name, Alive: n.Alive, AgentID: n.AgentID, Pool: n.Pool}
			members = append(members, listedMember{MemberInfo: m})
		}
	} else if err != nil {
		return nil, err
	}
	for _, m := range members {
		isMember[m.Peer] = true
	}
	l.Nodes = slices.DeleteFunc(l.Nodes, func(n nodeStatus) bool { return !isMember[string(n.Peer)] })
	for i, n := range l.Nodes {
		byPeer[string(n.Peer)] = &l.Nodes[i]
	}
	for i, m := range members {
		if n := byPeer[m.Peer]; n != nil {
			if n.member, members[i].Status = m.MemberInfo, n; n.agent != nil {
				if members[i].Agent, err = mesos.MarshalJSON(n.agent); err != nil {
					return nil, err
				}
			}
		}
	}
	return slices.DeleteFunc(members, func(m listedMember) bool { return m.Status == nil && !all }), nil
}

// fetchNodeRows reads the node table. A failure is an error only if there is a filter to apply.
func fetchNodeRows(
	c *cobra.Command, nodes *client.Client, filter *cli.NodeFilter,
) (_ []nodetable.Row, warning string, _ error) {
	ctx := c.Context()
	if filter.IsZero() {
		limited, cancel := context.WithTimeout(ctx, optionalTableTimeout)
		defer cancel()
		ctx = limited
	}
	query := filter.Query()
	query.Set("values", "true")
	for n, name := range query["service"] {
		home, err := cli.Home(ctx, nodes)
		if err != nil {
			return nil, "", err
		}
		query["service"][n] = home.Path(name)
	}

	table, err := cli.GetNodeTable(ctx, nodes, query)
	if err == nil && len(table.Rows) == 0 {
		noteKnownValues(c, query, table.Values)
	}
	if err != nil && filter.IsZero() {
		table.Warning, err = err.Error(), nil
	}
	if len(table.Unmatched) > 0 {
		return nil, "", fmt.Errorf("no matching node is named %s", output.JoinTruncated(table.Unmatched, " or "))
	}
	return table.Rows, table.Warning, err
}

// noteKnownValues explains an empty table, whose cause is often a misspelled value.
func noteKnownValues(c *cobra.Command, query url.Values, known map[string][]string) {
	for _, name := range []string{"pool", "site", "label", "version", "service"} {
		if slices.ContainsFunc(query[name], func(value string) bool { return !slices.Contains(known[name], value) }) {
			output.Notef(c, "muster: no node matches; the %ss in use are: %s", name, cmp.Or(output.JoinTruncated(known[name], ", "), "none"))
		}
	}
}

// joinNodes returns the members that have a row. With all, it also returns the other members in view.
func joinNodes(view apitypes.NodesView, rows []nodetable.Row, all bool) []nodeStatus {
	byPeer, list := map[identity.PeerID]nodetable.Row{}, []nodeStatus{}
	for _, r := range rows {
		byPeer[identity.PeerID(r.Peer)] = r
	}
	for _, n := range view.Nodes {
		if r, listed := byPeer[n.Peer]; listed || all {
			n.Version = cmp.Or(n.Version, r.Version)
			list = append(list, nodeStatus{NodeView: n, tableColumns: tableColumns{r}})
		}
		delete(byPeer, n.Peer)
	}
	for peer, r := range byPeer {
		if peer != "" && r.Offline() { // only the quorum knows the nodes that have been offline for long
			n := apitypes.NodeView{Peer: peer, Name: r.Name, AgentID: r.Agent, Role: r.Role, Version: r.Version}
			list = append(list, nodeStatus{NodeView: n, tableColumns: tableColumns{r}})
		}
	}
	slices.SortFunc(list, func(a, b nodeStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer))
	})
	return list
}
