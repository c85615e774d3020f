package tasks

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
)

func usageCommand() *cobra.Command {
	c := cli.QueryCommand("usage", "Show the resource usage of running tasks", func(c *cobra.Command, nodes *client.Client) error {
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		views, err := cli.GetFromAllNodes[apitypes.UsageView](c, nodes, "", "/muster/v1/usage", nil)
		if err != nil {
			return err
		}
		views = slices.DeleteFunc(views, func(v apitypes.UsageView) bool { return !on.IncludesNode(v.Node) })
		var rows [][]string
		for _, v := range views {
			for _, t := range v.Tasks {
				rows = append(rows, usageRow(v, t))
			}
		}
		return output.Show(c, views, func(out *output.Printer) {
			out.SetOptionalColumns("BY", "SWITCHES", "P99 WAIT", "PREEMPTED", "DAY P99", "MAX", "THROTTLED", "CPU TIME", "WRITTEN", "READ", "NET RX/TX", "MINUTE", "WAITED")
			out.Table([]string{"TASK", "NODE", "CPUS", "MINUTE", "MAX", "DAY P99", "CPU TIME", "THROTTLED", "WAITED", "PREEMPTED", "P99 WAIT", "SWITCHES", "MEM", "READ", "WRITTEN", "NET RX/TX", "BY"}, rows)
		})
	})
	c.Long = `Shows the measured resource usage of running tasks. A pod's row is the total of its tasks, which are
listed below it, indented.

WAITED is how long the task's threads have waited for a CPU, and PREEMPTED is the part of that time in which other
tasks had the CPU. Batch and revocable tasks wait whenever a service needs the CPU.`
	c.Example = `  muster task usage
  muster task usage --node node2`
	resolve.AddSelectors(c)
	c.AddCommand(usageExportCommand())
	return c
}

func usageRow(v apitypes.UsageView, t apitypes.TaskUsage) []string {
	row := []string{
		t.TaskID, v.Node, fmt.Sprintf("%.2f / %g", t.CPUs, output.Round(t.CPUsAllocated)) + classSuffix(t), fmt.Sprintf("%.2f", t.CPUsMinute), fmt.Sprintf("%.2f", t.CPUsMinuteMax), fmt.Sprintf("%.2f", t.CPUsDayP99),
		fmt.Sprintf("%.2fs", t.CPUSeconds), fmt.Sprintf("%.2fs", t.Throttled), fmt.Sprintf("%.2fs", t.WaitSeconds), fmt.Sprintf("%.2fs", t.PreemptedSeconds), fmt.Sprintf("%.1fms", t.WaitP99), strconv.FormatUint(t.Switches, 10),
		humanize.IBytes(t.MemWorkingSet) + " / " + humanize.IBytes(t.MemAllocated),
		humanize.IBytes(t.ReadBytes), humanize.IBytes(t.WriteBytes),
		humanize.IBytes(t.RxBytes) + " / " + humanize.IBytes(t.TxBytes), v.Source,
	}
	if v.Source == "cgroup" {
		row[10] = "-" // only eBPF measures single waits
	}
	if t.Pod == "" {
		return row
	}
	row[0] = "  " + row[0]
	row[15] = "-" // the tasks share the pod's network
	if t.Switches == 0 {
		row[8], row[9], row[10], row[11] = "-", "-", "-", "-" // measured only for the whole pod
	}
	return row
}

// classSuffix marks the tasks that yield the CPU to others.
func classSuffix(t apitypes.TaskUsage) string {
	switch {
	case t.Revocable:
		return " revocable"
	case t.Batch:
		return " batch"
	}
	return ""
}
