package top

import (
	"fmt"
	"strconv"

	"github.com/dustin/go-humanize"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
)

// clipRows returns how many rows of a table fit into the given number of lines, and a note about the omitted rows.
func clipRows(length, most int) (shown int, more string) {
	if length <= most {
		return length, ""
	}
	shown = max(0, most-1)
	return shown, fmt.Sprintf("… and %d more", length-shown)
}

// show prints the node and task tables in at most the given number of lines. Zero means no limit.
func (u *ClusterUsage) show(out *output.Printer, lines int) {
	nodes, tasks, away := len(u.Nodes), len(u.Tasks), len(u.Unreachable)
	if lines > 0 {
		away = min(away, max(2, lines/4))
		room := max(2, lines-3-away) // lines left after two headers and a blank line
		nodes = min(nodes, max(room-tasks, room/2))
		tasks = max(0, room-nodes)
	}
	shown, more := clipRows(len(u.Nodes), nodes)
	var rows [][]string
	for _, n := range u.Nodes[:shown] {
		rows = append(rows, []string{
			n.Node, strconv.Itoa(n.Tasks), cpus(n.CPUs), cpus(n.CPUsAllocated), cpus(n.CPUsTotal), humanize.IBytes(n.Mem), humanize.IBytes(n.MemAllocated), humanize.IBytes(n.MemTotal),
			machineLoad(n.Machine),
		})
	}
	out.Table([]string{"NODE", "TASKS", "CPUS USED", "ALLOCATED", "OF", "MEM USED", "ALLOCATED", "OF", "MACHINE"}, rows)
	if more != "" {
		out.Line("%s", more)
	}
	out.Line("")
	shown, more = clipRows(len(u.Tasks), tasks)
	rows = nil
	for _, t := range u.Tasks[:shown] {
		rows = append(rows, []string{t.Task, t.Node, cpus(t.CPUs), cpus(t.CPUsAllocated), humanize.IBytes(t.Mem), humanize.IBytes(t.MemAllocated), t.Framework})
	}
	out.SetOptionalColumns("FRAMEWORK")
	out.Table([]string{"TASK", "NODE", "CPUS USED", "ALLOCATED", "MEM USED", "ALLOCATED", "FRAMEWORK"}, rows)
	if more != "" {
		out.Line("%s", more)
	}
	shown, more = clipRows(len(u.Unreachable), away)
	for _, a := range u.Unreachable[:shown] {
		out.Line("%s", a.Reason)
	}
	if more != "" {
		out.Line("%s", more)
	}
}

func machineLoad(m *apitypes.MachineUsage) string {
	if m == nil || m.CPUs == 0 || m.Mem == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f%% CPU, %.0f%% mem", 100*m.CPUsUsed/float64(m.CPUs), 100*float64(m.MemUsed)/float64(m.Mem))
}

func cpus(v float64) string { return strconv.FormatFloat(v, 'f', 2, 64) }
