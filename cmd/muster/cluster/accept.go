package cluster

import (
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

func nodeAcceptCommand() *cobra.Command {
	var onlyResources bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		m, err := fetchMember(c, nodes, args[0])
		if err != nil {
			return err
		}
		action, what := "/accept", "tasks, volumes and resources"
		if onlyResources {
			action, what = "/accept-resources", "resources, attributes, hostname and zone"
		}
		if err := nodes.SendJSON(c.Context(), http.MethodPost, membersPath+"/"+m.Peer+action, nil, nil); err != nil {
			return err
		}
		return output.Show(c, m, func(out *output.Printer) {
			out.Line("The leader accepts the %s that %s reports next.", what, m.Name)
		})
	}
	c := cli.Command("accept NODE", "Accept a worker's unproven work or changed resources", cli.ExactlyOneArg("NODE"), run)
	c.Long = `In a secured cluster, the leader ignores the tasks and volumes of a worker that cannot prove that they were
placed on it. This command makes the leader trust the node's next registration.

Use it only for a machine that you trust. The node can claim the instances of any service.

The leader also ignores added resources, and changes of a worker's attributes, hostname and zone. Use
--resources to accept only those.`
	c.Flags().BoolVar(&onlyResources, "resources", false, "accept only the node's resources, attributes, hostname and zone")
	return c
}
