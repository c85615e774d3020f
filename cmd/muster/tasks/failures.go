package tasks

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

// FailuresCommand returns the command "task failures".
func FailuresCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := cli.ListFailures(c, nodes, func(f apitypes.TaskFailure) bool {
			return len(args) == 0 || abbreviates(args[0], f.Task)
		})
		if err != nil {
			return err
		}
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
	return c
}
