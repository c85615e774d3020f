package upgrade

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/release"
)

const noWaitHelp = "do not wait for the upgrade to finish"

func send(c *cobra.Command, nodes *client.Client, method, suffix string, body any) (s release.Status, err error) {
	err = nodes.SendJSON(c.Context(), method, release.Path+suffix, body, &s)
	if e, ok := errors.AsType[*client.StatusError](err); ok && e.Code == http.StatusNotFound {
		err = errors.New("the leader or the contacted node runs a release without `muster upgrade`: upgrade it by hand")
	}
	return s, err
}

func statusCommand() *cobra.Command {
	var wait bool
	c := cli.QueryCommand("status", "Show the progress of the upgrade on each node",
		func(c *cobra.Command, nodes *client.Client) error {
			status, err := send(c, nodes, http.MethodGet, "", nil)
			if err != nil {
				return err
			}
			return showOrFollow(c, nodes, status, wait && status.State != release.None)
		})
	c.Flags().BoolVar(&wait, "wait", false, "wait for the upgrade to finish, and fail if it stops")
	return c
}

func resumeCommand() *cobra.Command {
	var noWait bool
	c := cli.QueryCommand("resume", "Retry the nodes that have failed, and continue the upgrade",
		func(c *cobra.Command, nodes *client.Client) error {
			status, err := send(c, nodes, http.MethodPost, "/resume", nil)
			if err != nil {
				return err
			}
			return showOrFollow(c, nodes, status, !noWait)
		})
	c.Flags().BoolVar(&noWait, "no-wait", false, noWaitHelp)
	return c
}

func skipCommand() *cobra.Command {
	var noWait bool
	c := cli.Command("skip NODE...", "Continue the upgrade without some nodes", cli.AtLeastOneArg("NODE"),
		func(c *cobra.Command, nodes *client.Client, names []string) error {
			status, err := send(c, nodes, http.MethodPost, "/skip", release.SkipRequest{Nodes: names})
			if err != nil {
				return err
			}
			return showOrFollow(c, nodes, status, !noWait)
		})
	c.Flags().BoolVar(&noWait, "no-wait", false, noWaitHelp)
	return c
}

func cancelCommand() *cobra.Command {
	return cli.QueryCommand("cancel", "Upgrade no further nodes, and delete the stored release",
		func(c *cobra.Command, nodes *client.Client) error {
			status, err := send(c, nodes, http.MethodDelete, "", nil)
			if err != nil {
				return err
			}
			return output.Show(c, status, func(out *output.Printer) {
				out.Line("canceled the upgrade; upgraded nodes keep the release, and restarting nodes finish")
			})
		})
}
