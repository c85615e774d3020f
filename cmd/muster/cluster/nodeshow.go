package cluster

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/fleet/profile"
)

func nodeShowCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		m, err := fetchMember(c, nodes, args[0])
		if err != nil {
			return err
		}
		view := fetchNodeDetails(c, nodes, m)
		return output.Show(c, view, func(out *output.Printer) {
			rows := memberRows(m)
			if l := view.Machine; l != nil {
				rows = append(rows, []string{"Load:", fmt.Sprintf("%.2f of %d CPUs, %s of %s",
					l.CPUsUsed, l.CPUs, humanize.IBytes(l.MemUsed), humanize.IBytes(l.Mem))})
			}
			out.Columns(rows)
			printHistory(out, view.History)
			printSettings(out, view.Settings)
		})
	}
	c := cli.Command("show NODE", "Show a member's labels, load, last week and settings", cli.ExactlyOneArg("NODE"), run)
	c.Long = `NODE is a name, host name, peer ID, agent ID or the end of an ID. For a diagnosis, see
"muster node doctor".`
	c.Example = `  muster node show node2`
	return c
}

type nodeDetails struct {
	apitypes.MemberInfo
	Settings []profile.Setting      `json:"settings,omitempty"`
	Machine  *apitypes.MachineUsage `json:"machine,omitempty"`
	History  []apitypes.NodeEvent   `json:"history,omitzero"` // nil if it is unavailable
}

// fetchNodeDetails only warns of the parts that are unavailable, because the node may be offline.
func fetchNodeDetails(c *cobra.Command, nodes *client.Client, m apitypes.MemberInfo) nodeDetails {
	ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
	defer cancel()
	warn := func(part string, err error) {
		output.Notef(c, "muster: warning: failed to read the node's %s: %.200s", part, err.Error())
	}
	var history apitypes.NodeHistory
	if err := nodes.GetJSON(ctx, apitypes.NodeHistoryPath+"?peer="+url.QueryEscape(m.Peer), &history); err != nil {
		warn("history", err)
	}
	var report profile.Report
	var usage apitypes.UsageView
	usagePath := cli.NodePath("/muster/v1/usage", m.Peer, url.Values{"machine": {"true"}})
	if err := nodes.GetJSON(ctx, cli.NodePath(profile.ReportPath, m.Peer, nil), &report); err != nil {
		warn("settings", err)
	} else if err := nodes.GetJSON(ctx, usagePath, &usage); err != nil {
		warn("load", err)
	}
	return nodeDetails{m, report.Settings, usage.Machine, history.Events}
}

func printHistory(out *output.Printer, events []apitypes.NodeEvent) {
	var rows [][]string
	for _, e := range events {
		rows = append(rows, []string{e.Time.Local().Format(time.DateTime), describeNodeEvent(e)})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"LAST 7 DAYS", "EVENT"}, rows)
	} else if events != nil {
		out.Line("\nNo outage or restart was recorded in the last 7 days.")
	}
}

func describeNodeEvent(e apitypes.NodeEvent) string {
	switch e.Kind {
	case apitypes.NodeOffline:
		if e.Until.IsZero() {
			return "offline since then, for " + output.Since(e.Time)
		}
		return "offline for " + output.Duration(e.Until.Sub(e.Time))
	case apitypes.NodeRestarted:
		return "daemon restarted"
	case apitypes.NodeRebooted:
		return "machine rebooted"
	case apitypes.NodeUpgraded:
		return "version changed to " + e.Version
	}
	return e.Kind
}

func printSettings(out *output.Printer, settings []profile.Setting) {
	var rows [][]string
	for _, s := range settings {
		if s.Locked {
			s.Source += ", locked"
		}
		if s.Overrides != "" {
			s.Source += ", overrides profile " + s.Overrides
		}
		if s.Ignored != "" {
			s.Source += ", stored value ignored: " + s.Ignored
		}
		rows = append(rows, []string{s.Key, s.Value, s.Source})
	}
	if len(rows) > 0 {
		out.Line("")
		out.Table([]string{"SETTING", "VALUE", "SOURCE"}, rows)
	}
}
