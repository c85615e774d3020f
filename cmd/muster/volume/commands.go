package volume

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/volumeclient"
	"muster/node/client"
)

// Commands returns the subcommands of `muster volume` that this package has.
func Commands() []*cobra.Command {
	return []*cobra.Command{listCommand(), removeCommand(), undeleteCommand()}
}

func listCommand() *cobra.Command {
	c := cli.QueryCommand("list", "List the volumes of every kind, including those in the trash",
		func(c *cobra.Command, nodes *client.Client) error { return volumeclient.ShowNamed(c, nodes, "", "") })
	c.Long = `For the copies and backups of one service, see "muster volume show". To bring a volume back from the
trash, use "muster volume undelete".`
	c.Example = `  muster volume list`
	return c
}

func removeCommand() *cobra.Command {
	var node string
	c := cli.Command("rm VOLUME", "Delete a copy or a group volume, or erase an entry in the trash", cli.ExactlyOneArg("VOLUME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			return volumeclient.Remove(c, nodes, args[0], node)
		})
	c.Long = `Moves a copy from "muster volume show", or an unused group volume from "muster volume list", to the trash.
VOLUME may also be an entry in the trash. Delete a live volume with "muster service wipe", and a framework's with
"muster volume destroy".`
	c.Example = `  muster volume rm 4f1c09ab
  muster volume rm /shop/uploads --node node1
  muster volume rm 9c41d07be2a5 --erase`
	cli.AddConditionFlag(c, &node, "node", "node of the volume, if several nodes have one with this name")
	volumeclient.AddEraseFlag(c)
	return cli.MarkDestructive(c)
}

func undeleteCommand() *cobra.Command {
	c := cli.Command("undelete NAME", "Bring deleted volumes back from the trash", cli.ExactlyOneArg("NAME"),
		func(c *cobra.Command, nodes *client.Client, args []string) error {
			return volumeclient.Undelete(c, nodes, args[0])
		})
	c.Long = `Moves deleted volumes back to where they were. It never replaces other data. NAME is a volume or a trash entry
from "muster volume list". It can also be a service, a group or a Compose project, which selects all its entries.
If the trash has several versions of a selected volume, the command only lists the entries, newest first.

If a service was deleted too, undelete its volumes first and then create it again. It starts with its old data.`
	c.Example = `  muster volume undelete db && muster service run db.yaml
  muster volume undelete 9c41d07be2a5`
	return c
}
