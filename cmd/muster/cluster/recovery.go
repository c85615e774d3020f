package cluster

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/outage"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
)

func recoveryCommand() *cobra.Command {
	var markUnreachable bool
	c := cli.QueryCommand("recovery", "List where the cluster's records differ from its nodes, with remedies",
		func(c *cobra.Command, nodes *client.Client) error {
			if markUnreachable {
				return releaseOutage(c, nodes)
			}
			return listDifferences(c, nodes)
		})
	c.Flags().BoolVar(&markUnreachable, "mark-unreachable", false,
		"stop waiting for the nodes of an outage, and replace their instances")
	c.Long = `Lists the differences between the cluster's records and what its nodes run and hold.
Run it after "muster cluster recover" or "muster cluster snapshot restore". It also lists the moves, restores and
deletions that wait for your confirmation, orphaned volumes, and lost images.

To rebuild a lost quorum, use "muster cluster recover" instead.`
	c.Example = `  muster cluster recovery`

	confirm := resolveCommand("confirm", "Run a held operation, or use the volumes of a conflict")
	confirm.Long = `ID is a difference that "muster cluster recovery" lists. Read its remedy first, because a held
operation can replace or delete data.`
	confirm.Example = `  muster cluster recovery confirm ID`

	discard := resolveCommand("discard", "Drop a held operation or another difference, without deleting data")
	discard.Long = `ID is a difference that "muster cluster recovery" lists.`
	discard.Example = `  muster cluster recovery discard ID`

	c.AddCommand(confirm, discard)
	return c
}

func listDifferences(c *cobra.Command, nodes *client.Client) error {
	var report services.RecoveryReport
	err := nodes.GetJSON(c.Context(), services.RecoveryPath, &report)
	if err != nil {
		return err
	}
	return output.Show(c, report, func(out *output.Printer) {
		if len(report.Differences) == 0 {
			out.Line("no differences")
		}
		for _, d := range report.Differences {
			out.Line("%s: %s", d.ID, d.What)
			for _, line := range [][2]string{{"remedy:", d.Remedy}, {"confirm:", d.Confirm}, {"discard:", d.Discard}} {
				if line[1] != "" {
					out.Line("    %-8s %s", line[0], line[1])
				}
			}
		}
	})
}

func releaseOutage(c *cobra.Command, nodes *client.Client) error {
	var r outage.Release
	if err := nodes.SendJSON(c.Context(), http.MethodPost, outage.ReleasePath, nil, &r); err != nil {
		return err
	}
	return output.Result(c, r, "The leader no longer waits for %d unresponsive nodes.", r.Unresponsive)
}

func resolveCommand(verb, short string) *cobra.Command {
	return cli.Command(verb+" ID", short, cli.ExactlyOneArg("ID"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			var d recovery.Difference
			path := services.RecoveryPath + "/" + url.PathEscape(args[0]) + "/" + verb
			if err := nodes.SendJSON(c.Context(), http.MethodPost, path, nil, &d); err != nil {
				return err
			}
			return output.Result(c, d, "%sed %s", verb, d.ID)
		})
}
