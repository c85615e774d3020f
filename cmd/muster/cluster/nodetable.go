package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math"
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
	"muster/p2p/identity"
)

// optionalTableTimeout limits the wait for the node table if the nodes can be listed without it.
const optionalTableTimeout = 10 * time.Second

// nodeStatus combines what the contacted node knows about a member with the member's row in the node table.
type nodeStatus struct {
	apitypes.NodeView
	tableColumns
}

// tableColumns adds a level of embedding, so that NodeView takes precedence for the fields that both types have.
type tableColumns struct{ nodetable.Row }

func nodesCommand() *cobra.Command {
	var filter cli.NodeFilter
	var wide bool
	run := func(c *cobra.Command, nodes *client.Client) error {
		var view apitypes.NodesView
		if err := nodes.GetJSON(c.Context(), "/muster/v1/nodes", &view); err != nil {
			return err
		}
		states, err := resolve.AgentStates(c, nodes, view)
		if err != nil {
			return err
		}
		var rows []nodetable.Row
		asJSON, err := output.WantsJSON(c)
		if wide || asJSON || !filter.IsZero() || output.Width(c.OutOrStdout()) > 0 { // scripts parse the plain columns
			rows, err = fetchNodeRows(c, nodes, view, &filter)
		}
		if err != nil {
			return err
		}
		result := struct {
			apitypes.NodesView
			Nodes []nodeStatus `json:"nodes"`
		}{view, joinNodes(view, rows, filter.IsZero())}
		return output.Show(c, result, func(out *output.Printer) {
			if len(rows) == 0 && filter.IsZero() {
				printNodes(out, view, states)
				return
			}
			if wide {
				out.Width = math.MaxInt32
			}
			printNodeTable(out, result.Nodes, states)
			printLeaderNote(out, view)
		})
	}
	c := cli.QueryCommand("nodes", "List and filter nodes, with their state, labels, disk usage and service health", run)
	c.Example = `  muster node status --with-label country=no --health unhealthy`
	c.Flags().BoolVar(&wide, "wide", false, "show all columns; a pipe otherwise gets the first eight, unless you filter")
	cli.AddNodeFilterFlags(c, &filter)
	filter.AddFlag(c, "offline-for", "offline_for", "select the nodes whose last contact was at least `DURATION` ago")
	filter.AddFlag(c, "service", "service", "select the nodes of this `SERVICE`, and show only its health")
	return c
}

// fetchNodeRows reads the node table. A failure is an error only if there is a filter to apply.
func fetchNodeRows(
	c *cobra.Command, nodes *client.Client, view apitypes.NodesView, filter *cli.NodeFilter,
) ([]nodetable.Row, error) {
	ctx := c.Context()
	if filter.IsZero() {
		if cli.LeaderName(view) == "" {
			return nil, nil // do not wait for an election
		}
		limited, cancel := context.WithTimeout(ctx, optionalTableTimeout)
		defer cancel()
		ctx = limited
	}
	query := filter.Query()
	query.Set("values", "true")
	table, err := cli.GetNodeTable(ctx, nodes, query)
	if err == nil && len(table.Rows) == 0 {
		noteKnownValues(c, query, table.Values)
	}
	if err != nil && filter.IsZero() {
		table.Warning, err = err.Error(), nil
	}
	if table.Warning != "" {
		output.Notef(c, "muster: warning: %s", table.Warning)
	}
	if len(table.Unmatched) > 0 {
		return nil, fmt.Errorf("no matching node is named %s", output.JoinTruncated(table.Unmatched, " or "))
	}
	return table.Rows, err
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
			list = append(list, nodeStatus{n, tableColumns{r}})
		}
		delete(byPeer, n.Peer)
	}
	for peer, r := range byPeer {
		if peer != "" && r.Offline() { // only the quorum knows the nodes that have been offline for long
			n := apitypes.NodeView{Peer: peer, Name: r.Name, AgentID: r.Agent, Role: r.Role, Version: r.Version}
			list = append(list, nodeStatus{n, tableColumns{r}})
		}
	}
	slices.SortFunc(list, func(a, b nodeStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer))
	})
	return list
}

func printNodeTable(out *output.Printer, list []nodeStatus, states func(apitypes.NodeView) string) {
	var rows [][]string
	for _, n := range list {
		var disk, contact string
		if n.Disk.Size > 0 {
			disk = fmt.Sprintf("%d%%", int(n.Disk.Percent()))
		}
		if n.LastContact > 0 {
			contact = output.Since(time.Unix(n.LastContact, 0)) + " ago"
		} else if n.Alive {
			contact = "now"
		}
		rows = append(rows, append(nodeCells(n.NodeView, states),
			n.SiteName, n.Pool, strings.Join(n.Labels, ","), n.OS, disk, contact, describeHealth(n.Row)))
	}
	out.SetOptionalColumns("PEER", "AGENT", "API", "ZONE", "OS", "CONTACT", "POOL", "VERSION", "SITE", "LABELS")
	out.Table(slices.Concat(nodeHeads, []string{"SITE", "POOL", "LABELS", "OS", "DISK", "CONTACT", "SERVICES"}), rows)
}

func describeHealth(r nodetable.Row) string {
	var names []string
	for _, s := range r.Unhealthy {
		names = append(names, s.ID)
	}
	switch {
	case len(names) == 0:
		return string(r.Health)
	case r.Offline():
		return "was unhealthy: " + output.JoinTruncated(names, ", ")
	}
	return "unhealthy: " + output.JoinTruncated(names, ", ")
}
