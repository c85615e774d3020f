package tasks

import (
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/apitypes"
	"muster/node/client"
)

// failuresCommand returns the command "task failures".
func failuresCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		var list []apitypes.TaskFailure
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		if err = nodes.GetJSON(c.Context(), apitypes.FailuresPath, &list); err != nil {
			return err
		}
		home, err := cli.Home(c.Context(), nodes)
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(f apitypes.TaskFailure) bool {
			named := len(args) == 0 || taskclient.Abbreviates(args[0], f.Task) ||
				taskclient.Abbreviates(home.Path(args[0]), f.Task)
			return !named || !on.IncludesNode(f.Node)
		})
		return output.Show(c, list, func(out *output.Printer) {
			var rows [][]string
			for _, f := range list {
				rows = append(rows, []string{f.Task, f.Node, output.Since(f.Time), f.Message})
			}
			out.Table([]string{"TASK", "NODE", "AGE", "REASON"}, rows)
		})
	}
	c := cli.Command("failures [SERVICE]", "List the failed tasks whose output the cluster has kept", cobra.MaximumNArgs(1), run)
	c.Long = `Lists the failed tasks whose last output is stored in the cluster. "muster task logs" prints that
output if the task's node or sandbox is gone.`
	c.Example = `  muster task failures
  muster task failures web`
	resolve.AddSelectors(c)
	return c
}
