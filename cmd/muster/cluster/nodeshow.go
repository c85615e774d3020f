package cluster

import (
	"context"
	"time"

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
		ctx, cancel := context.WithTimeout(c.Context(), 10*time.Second)
		defer cancel()
		var report profile.Report
		if err := nodes.GetJSON(ctx, cli.NodePath(profile.ReportPath, m.Peer, nil), &report); err != nil {
			output.Notef(c, "muster: warning: failed to read the node's settings: %.200s", err.Error())
		}
		view := struct {
			apitypes.MemberInfo
			Settings []profile.Setting `json:"settings,omitempty"`
		}{m, report.Settings}
		return output.Show(c, view, func(out *output.Printer) {
			printMember(out, m)
			printSettings(out, report.Settings)
		})
	}
	return cli.Command("show NODE", "Show a member's role, pool, labels and settings", cli.ExactlyOneArg("NODE"), run)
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
