package network

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/network/diagnose"
)

// Command returns the "network" command.
func Command() *cobra.Command {
	c := cli.Command("network [NODE]", "Show the cluster network: addresses, sites and paths", cobra.MaximumNArgs(1),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			if len(args) == 1 && args[0] != "*" {
				return showNode(c, nodes, args[0])
			}
			return listNodes(c, nodes)
		})
	c.Long = `Lists each node's address and site, and how many peers it reaches on a direct and on a relayed path.
With NODE, it shows that node's path, round trip and traffic for every other node.

A path is idle until the two nodes exchange traffic. ` + "`muster network check`" + ` tests it.`
	c.Example = `  muster network
  muster network node2`
	c.AddCommand(servicesCommand(), checkCommand())
	return c
}

// AllStatuses returns the network status of every node, without the details of each node's peers.
func AllStatuses(c *cobra.Command, nodes *client.Client) (all apitypes.NodeResponses[diagnose.Status], err error) {
	path := cli.NodePath(diagnose.StatusPath, "*", url.Values{"peers": {diagnose.NoPeers}})
	if err := nodes.GetJSON(c.Context(), path, &all); err != nil {
		return all, err
	}
	slices.SortStableFunc(all.Nodes, func(a, b diagnose.Status) int { return cmp.Compare(a.Node, b.Node) })
	return all, nil
}

func listNodes(c *cobra.Command, nodes *client.Client) error {
	all, err := AllStatuses(c, nodes)
	if err != nil {
		return err
	}
	return output.Show(c, all, func(out *output.Printer) {
		name := siteNames(c, nodes)
		for i, s := range all.Nodes {
			all.Nodes[i].Site = name(s.Site)
		}
		printNodes(out, all)
	})
}

func printNodes(out *output.Printer, all apitypes.NodeResponses[diagnose.Status]) {
	var rows [][]string
	for _, s := range all.Nodes {
		row := []string{s.Node, "-", "-", "-", "-", "-", "-", summary(&s)}
		if t := s.Tunnel; s.Joined() {
			copy(row[1:], []string{
				s.Address.String(), s.Site, strconv.Itoa(t.Direct), strconv.Itoa(t.Relayed),
				humanize.IBytes(t.Sent), humanize.IBytes(t.Received),
			})
		}
		rows = append(rows, row)
	}
	for _, a := range all.Unreachable {
		rows = append(rows, []string{a.Node, "-", "-", "-", "-", "-", "-", "unknown: " + a.Reason})
	}
	out.SetOptionalColumns("RECEIVED", "SENT", "SITE")
	out.Table([]string{"NODE", "ADDRESS", "SITE", "DIRECT", "RELAYED", "SENT", "RECEIVED", "STATUS"}, rows)
	printProblems(out, diagnose.ClusterProblems(all.Nodes, len(all.Unreachable) == 0))
}

// summary returns a short description of a node's most serious network problem.
func summary(s *diagnose.Status) string {
	text := "ok"
	if len(s.Problems) > 0 {
		failed := slices.IndexFunc(s.Problems, func(p diagnose.Problem) bool { return p.Verdict == diagnose.Failed })
		text = s.Problems[max(failed, 0)].What
	}
	if len(s.Problems) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(s.Problems)-1)
	}
	if !s.Enabled && len(s.Problems) == 0 {
		text = "off: " + s.Off
	} else if !s.Enabled {
		text = "off: " + s.Off + "; " + text
	}
	if s.Ingress != nil {
		text += " (ingress node)"
	}
	return text
}

func printProblems(out *output.Printer, problems []diagnose.Problem) {
	for _, p := range problems {
		out.Line("\n%s: %s\n  → %s", p.Verdict, p.What, p.Do)
	}
}

func showNode(c *cobra.Command, nodes *client.Client, name string) error {
	var s diagnose.Status
	path := cli.NodePath(diagnose.StatusPath, name, url.Values{"peers": {diagnose.AllPeers}})
	if err := nodes.GetJSON(c.Context(), path, &s); err != nil {
		return err
	}
	return output.Show(c, s, func(out *output.Printer) {
		name := siteNames(c, nodes)
		s.Site = name(s.Site)
		for i, p := range s.Peers {
			s.Peers[i].Site = name(p.Site)
		}
		printNode(out, &s)
	})
}

// siteNames returns a function that maps the ID of a site to its name in the node table. It falls back to the ID, which
// --in-site also accepts, because the network must be shown without a leader.
func siteNames(c *cobra.Command, nodes *client.Client) func(id string) string {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Second)
	defer cancel()
	table, _ := cli.GetNodeTable(ctx, nodes, nil) // empty after a failure
	names := map[string]string{}
	for _, r := range table.Rows {
		names[r.Site] = r.SiteName
	}
	delete(names, "")
	return func(id string) string { return cmp.Or(names[id], id) }
}

func printNode(out *output.Printer, s *diagnose.Status) {
	out.Columns(append(facts(s), ingressFacts(s)...))
	if len(s.Peers) > 0 {
		var rows [][]string
		for _, p := range s.Peers {
			rows = append(rows, peerRow(p))
		}
		out.Line("")
		out.SetOptionalColumns("SITE", "RECEIVED", "SENT")
		out.Table([]string{"PEER", "ADDRESS", "SITE", "PATH", "ENDPOINT", "ROUND TRIP", "SENT", "RECEIVED"}, rows)
	}
	printProblems(out, s.Problems)
}

func facts(s *diagnose.Status) [][]string {
	switch {
	case !s.Enabled:
		return [][]string{{"node", s.Node}, {"network", "off: " + s.Off}}
	case !s.Joined():
		return [][]string{{"node", s.Node}, {"network", "on, without an address yet"}}
	}
	current, tunnel, dns := "not current", "not running", "off"
	if s.Map.Current {
		current = "current"
	}
	if s.Tunnel.Running {
		tunnel = fmt.Sprintf("running as process %d", s.Tunnel.PID)
	}
	if s.DNS.Address.IsValid() {
		dns = s.DNS.Address.String() + ", served by the daemon"
	}
	if s.DNS.Delegated {
		dns = s.DNS.Address.String() + ", served by muster-net"
	}
	if s.Map.Partial {
		current += "; partial"
	}
	return [][]string{
		{"node", s.Node}, {"address", s.Address.String()}, {"blocks", join(s.Blocks)}, {"site", s.Site},
		{"map", current + "; " + output.Count(s.Map.Nodes, "node") + ", " + output.Count(s.Map.Services, "service")},
		{"tunnel", tunnel}, {"dns", dns},
	}
}

func ingressFacts(s *diagnose.Status) [][]string {
	if s.Ingress == nil {
		return nil
	}
	if !s.Ingress.Process.Running {
		return [][]string{{"ingress", "not running"}}
	}
	rows := [][]string{{"ingress", "listening on " + cmp.Or(join(s.Ingress.Ports), "no port")}}
	for _, c := range s.Ingress.Certificates {
		text := c.Host + ": none"
		if c.Source != "" {
			text = fmt.Sprintf("%s: %s, until %s", c.Host, c.Source, c.Expires.Format("2006-01-02"))
		}
		rows = append(rows, []string{"certificate", text})
	}
	return rows
}

func peerRow(p diagnose.Peer) []string {
	row := []string{p.Node, p.Address.String(), p.Site, string(p.Path), "-", "-", "-", "-"}
	if p.Endpoint.IsValid() {
		row[4] = p.Endpoint.String()
	}
	if p.RoundTrip > 0 {
		row[5] = fmt.Sprintf("%.1f ms", p.RoundTrip)
	}
	if p.Path != diagnose.Idle {
		row[6], row[7] = humanize.IBytes(p.Sent), humanize.IBytes(p.Received)
	}
	return row
}

func join[T any](items []T) string { return strings.Trim(fmt.Sprint(items), "[]") }
