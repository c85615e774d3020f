package cluster

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const afterDemotion = `
Its previous certificate and the keys that it held are still valid. After the last demotion, replace them:
  muster cluster ca rotate --overlap 0s
  muster secret key rotate
Then change every secret and the ingress's keys, and save a new snapshot. Delete any snapshots on that machine.`

func nodeDemoteCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		if err := confirmDemotion(c, nodes, args[0]); err != nil {
			return err
		}
		var m apitypes.MemberInfo
		err := nodes.SendJSON(c.Context(), http.MethodPost, membersPath+"/"+url.PathEscape(args[0])+"/demote", nil, &m)
		if err != nil {
			return err
		}
		return output.Show(c, m, func(out *output.Printer) {
			out.Line("%s is now a %s, and is deleting its copy of the replicated state. Its tasks keep running.", m.Name, m.Role)
			out.Line(afterDemotion)
		})
	}
	c := cli.Command("demote NODE", "Remove a member's right to vote", cli.ExactlyOneArg("NODE"), run)
	c.Long = `A member with the role "any" becomes a worker, and one with the role "voter" becomes a gateway. It keeps its
identity, tasks and volumes, and deletes its copy of the replicated state. The node must be running.

"muster node promote" lets it vote again.`
	c.Example = `  muster node demote node3`
	cli.AddYesFlag(c)
	return c
}
