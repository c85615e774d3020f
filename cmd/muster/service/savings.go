package service

import (
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/config/setting"
	"muster/node/frameworks/savings"
	"muster/telemetry/workload"
)

// SavingsCommand returns the subcommand "savings" of "cluster".
func SavingsCommand() *cobra.Command {
	var minHistory time.Duration
	run := func(c *cobra.Command, nodes *client.Client, _ []string) error {
		path := savings.Path + "?" + minHistoryQuery(c, minHistory).Encode()
		return cli.Show(c, nodes, path, func(out *output.Printer, r savings.Report) { printSavings(out, r, minHistory) })
	}
	s := cli.ServiceCommand("savings", "Compare what services and jobs request with what they use", cobra.NoArgs, run)
	s.Long = `Lists services and jobs with their usage in the last 14 days, most wasteful first. Amounts are CPUs / MiB.

  REQUESTED    per instance
  USED         mean per running instance
  PEAK MEM     highest memory usage of any instance
  RECOMMENDED  per instance; "muster service resize SERVICE --recommended" applies it
  WASTE        requested and not used, by all instances together; "short" if the request is too small`
	addMinHistoryFlag(s, &minHistory)
	c := s
	c.Example = `  muster cluster savings`
	return c
}

func addMinHistoryFlag(c *cobra.Command, d *time.Duration) {
	*d = savings.DefaultMinHistory
	c.Flags().Var((*setting.DurationFlag)(d), "min-history",
		"recommend nothing with less history than this; unless it is set, lowering mem needs a week")
}

// minHistoryQuery omits the flag's default, so that the leader can require more history for lowering memory.
func minHistoryQuery(c *cobra.Command, d time.Duration) url.Values {
	if !c.Flags().Changed("min-history") {
		return url.Values{}
	}
	return url.Values{"minHistory": {d.String()}}
}

func printSavings(out *output.Printer, r savings.Report, minHistory time.Duration) {
	var rows [][]string
	for _, w := range r.Workloads {
		rows = append(rows, savingsRow(w))
	}
	if len(rows) == 0 {
		out.Line("There are no services or jobs.")
	} else {
		out.SetOptionalColumns("INSTANCES", "HISTORY", "WASTE")
		out.Table([]string{"WORKLOAD", "INSTANCES", "REQUESTED", "USED", "PEAK MEM", "RECOMMENDED", "WASTE", "HISTORY"}, rows)
		out.Line("\nAmounts are CPUs / MiB. When you lower mem by hand, keep its old value as resourceLimits.mem.")
	}
	printNotes(out, r.Workloads)
	if slices.ContainsFunc(r.Workloads, func(w savings.Row) bool { return w.Recommended == nil }) {
		out.Line("Workloads with less than %s of history get no recommendation (--min-history).",
			formatSeconds(minHistory.Seconds()))
	}
	out.Line("Revocable work got %s CPU-hours in the last %d days.", formatHours(r.RevocableCPUHours), workload.RetainedDays)
	if e := r.Evictions; e.Count > 0 {
		out.Line("%s lost up to %s CPU-hours.", output.Count(e.Count, "eviction"), formatHours(e.LostCPUHours))
	}
	if m := r.Machines; m != nil {
		out.Line("%d of %s could go now, and %d with the recommended resources.",
			m.Spare, output.Count(m.Total, "machine"), m.SpareIfResized)
	}
}

// printNotes prints each note once, with the first workloads to which it applies.
func printNotes(out *output.Printer, rows []savings.Row) {
	const maxNames = 3
	ids := map[string][]string{}
	for _, w := range rows {
		for _, note := range w.Notes {
			ids[note] = append(ids[note], w.ID)
		}
	}
	for _, note := range slices.Sorted(maps.Keys(ids)) {
		names := strings.Join(ids[note][:min(len(ids[note]), maxNames)], ", ")
		if more := len(ids[note]) - maxNames; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		out.Line("%s: %s", names, note)
	}
}

func formatWaste(w savings.Row) string {
	format := func(name, layout string, amount float64) string {
		if slices.Contains(w.ShortOf, name) {
			return "short"
		}
		return fmt.Sprintf(layout, amount)
	}
	return format("cpus", "%.2f", w.Waste.CPUs) + " / " + format("mem", "%.0f", w.Waste.Mem)
}

func savingsRow(w savings.Row) []string {
	format := func(r workload.Resources) string { return fmt.Sprintf("%.2f / %.0f", r.CPUs, r.Mem) }
	name, used, peak, recommended, waste := w.ID, "-", "-", "-", "-"
	if w.Kind == "job" {
		name = "job " + name
	}
	if w.PeakMem > 0 {
		used, peak, waste = format(w.Used), fmt.Sprintf("%.0f", w.PeakMem), formatWaste(w)
	}
	if w.OOMKills > 0 {
		peak += " (OOM)"
	}
	if w.Recommended != nil {
		recommended = format(w.Recommended.Resources)
	}
	if w.Revocable {
		waste = "revocable"
	}
	instances := fmt.Sprint(math.Round(w.Instances*100) / 100)
	return []string{name, instances, format(w.Requested), used, peak, recommended, waste, formatSeconds(w.HistorySeconds)}
}

func formatHours(hours float64) string {
	if hours > 0 && hours < 1 {
		return fmt.Sprintf("%.4f", hours)
	}
	return fmt.Sprintf("%.1f", hours)
}
