package simulate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/config/setting"
	"muster/telemetry/estimate"
	"muster/telemetry/replay"
)

func simulateCommand() *cobra.Command {
	c := &cobra.Command{Use: "simulate", Short: "Run simulations on usage traces, without a cluster"}
	c.AddCommand(simulateOversubscription())
	return c
}

// simulation holds the options of `muster cluster simulate`.
type simulation struct {
	cfg    replay.Config
	traces []string
	svg    string
}

func simulateOversubscription() *cobra.Command {
	var s simulation
	c := &cobra.Command{
		Use:   "oversubscription --trace FILE…",
		Short: "Compare the savings and error rates of oversubscription estimators on usage traces",
		Long: `Replays recorded task usage. At each step, every estimator predicts the peak usage of each machine's
tasks within the horizon. The report shows:

  savings     Σ(limit − predicted) / Σ limit
  violation   the actual peak within the horizon exceeds the prediction
  severity    (peak − predicted) / peak, for violations

The first part of each trace tunes the classical estimators. The rest is used to evaluate all
estimators.

A trace is a published Azure V1, Bitbrains or PlanetLab file, or a CSV file with the columns
task,[node,]time,cpu_used,cpu_limit[,mem_used,mem_limit], optionally gzipped. "muster task usage export"
writes such a file for your nodes. See deploy/docs/operations/oversubscription.md.

Unless the trace names the node of each task, the machines, placement, arrivals and lifetimes are
generated from --seed.`,
		Example: "  muster cluster simulate oversubscription --trace usage.csv --machines 20 --cores 48 --closed-loop --svg savings.svg",
		Args:    cobra.ArbitraryArgs, // allows --trace *.csv
		RunE: func(c *cobra.Command, files []string) error {
			s.traces = append(s.traces, files...)
			return s.run(c)
		},
	}
	s.cfg.Placement.Lifetime, s.cfg.Estimate.Horizon = replay.DefaultLifetime, replay.DefaultHorizon
	f := c.Flags()
	f.StringSliceVar(&s.traces, "trace", nil, "usage trace file; more files may follow as arguments")
	f.IntVar(&s.cfg.Placement.Machines, "machines", 0, "number of machines (default: enough for all tasks)")
	f.Float64Var(&s.cfg.Placement.Cores, "cores", 48, "CPUs per machine")
	f.Float64Var(&s.cfg.Placement.LongRunning, "lasting", 0.5, "fraction of tasks that run for the whole trace")
	f.Var((*setting.DurationFlag)(&s.cfg.Placement.Lifetime), "lifetime",
		"mean lifetime of the tasks that do not run for the whole trace")
	f.BoolVar(&s.cfg.Placement.IgnoreNodes, "anew", false, "generate machines and placement even if the trace names the node of each task")
	f.Uint64Var(&s.cfg.Placement.Seed, "seed", 1, "random seed for the placement")
	f.IntVar(&s.cfg.Runs, "runs", 1, "number of placements to replay, with consecutive seeds")
	f.Var((*setting.DurationFlag)(&s.cfg.Estimate.Horizon), "horizon",
		"length of the period for which peak usage is predicted")
	f.Float64Var(&s.cfg.Estimate.Target, "target", 0.01,
		"target fraction of predictions in which the actual peak exceeds the prediction")
	f.Float64Var(&s.cfg.Tuning, "tuning", 1./3, "fraction of each trace that is used for tuning instead of evaluation")
	f.BoolVar(&s.cfg.ClosedLoop, "closed-loop", false,
		"also run revocable tasks on the capacity that is predicted to be free")
	f.StringVar(&s.svg, "svg", "", "write a chart of savings against violations to this SVG file")
	output.AddFlag(c)
	return c
}

func (s *simulation) run(c *cobra.Command) error {
	if len(s.traces) == 0 {
		return fmt.Errorf("--trace requires at least one file: see `%s --help`", c.CommandPath())
	}
	if err := s.check(); err != nil {
		return err
	}
	traces, err := replay.Read(s.traces)
	if err != nil {
		return err
	}
	report, err := replay.Run(c.Context(), traces, s.cfg)
	if err != nil {
		return err
	}
	if err := output.Show(c, report, func(out *output.Printer) { printSimulation(out, report) }); err != nil || s.svg == "" {
		return err
	}
	return writeFile(s.svg, report.WriteSVG)
}

func (s *simulation) check() error {
	switch {
	case !(s.cfg.Estimate.Target > 0 && s.cfg.Estimate.Target < 1):
		return fmt.Errorf("invalid --target %g: must be between 0 and 1", s.cfg.Estimate.Target)
	case s.cfg.Estimate.Horizon <= 0 || s.cfg.Estimate.Horizon > estimate.MeanRetention/2:
		return fmt.Errorf("invalid --horizon %v: must be between 0 and %v", s.cfg.Estimate.Horizon, estimate.MeanRetention/2)
	case !(s.cfg.Tuning > 0 && s.cfg.Tuning < 1):
		return fmt.Errorf("invalid --tuning %g: must be between 0 and 1", s.cfg.Tuning)
	case !(s.cfg.Placement.Cores > 0):
		return fmt.Errorf("invalid --cores %g: must be greater than 0", s.cfg.Placement.Cores)
	case s.cfg.Placement.Machines < 0:
		return fmt.Errorf("invalid --machines %d: must not be negative", s.cfg.Placement.Machines)
	case s.cfg.Runs < 1:
		return fmt.Errorf("invalid --runs %d: must be at least 1", s.cfg.Runs)
	case !(s.cfg.Placement.LongRunning > 0 && s.cfg.Placement.LongRunning <= 1):
		return fmt.Errorf("invalid --lasting %g: must be between 0 and 1", s.cfg.Placement.LongRunning)
	case s.cfg.Placement.Lifetime <= 0:
		return fmt.Errorf("invalid --lifetime %v: must be greater than 0", s.cfg.Placement.Lifetime)
	}
	_, err := os.Stat(filepath.Dir(s.svg)) // fail now rather than after minutes of simulation
	return err
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// day is the number of five-minute trace steps in a day.
const day = 24 * 12

func printSimulation(out *output.Printer, r *replay.Report) {
	head := []string{"ESTIMATOR", "PARAMETER", "SAVINGS", "95 %", "VIOLATIONS", "95 %", "SEVERITY P50", "P99", ""}
	for _, g := range append(r.Groups, r.Pooled) {
		if g.Shape != nil {
			out.Line("%s: %s on %s, %s", g.Title(), output.Count(g.Shape.Tasks, "task"),
				output.Count(g.Shape.Machines, "machine"), output.Count(g.Shape.Steps, "step"))
			if g.Shape.Steps < day {
				out.Line("Less than a day of data: too short to compare estimators")
			}
			if n := g.Shape.Unplaced; n > 0 {
				out.Line("Not placed for lack of capacity: %s", output.Count(n, "task run"))
			}
			if g.Shape.Recorded {
				out.Line("As recorded: machines, placement, lifetimes")
			} else {
				out.Line("Synthetic: %s", strings.Join(append([]string{"machines, placement, lifetimes"}, g.Synthetic...), "; "))
			}
		} else {
			out.Line("Pooled: the mean of all traces above, with one shared parameter")
		}
		var rows [][]string
		for _, row := range g.Rows {
			note := ""
			if row.Best != "" {
				note = "best classical, " + map[string]string{"tuned": "as tuned", "hindsight": "in hindsight"}[row.Best]
			}
			rows = append(rows, []string{row.Estimator, row.Parameter,
				fmt.Sprintf("%.3f", row.Savings.Value), fmt.Sprintf("%.3f to %.3f", row.Savings.Low, row.Savings.High),
				percent(row.Violations.Value), percent(row.Violations.Low) + " to " + percent(row.Violations.High),
				fmt.Sprintf("%.2f", row.SeverityP50), fmt.Sprintf("%.2f", row.SeverityP99), note})
		}
		out.Table(head, rows)
		out.Line("The learned estimator saves %s than the best tuned estimator, and %s than the best in hindsight. Compare their violations too.\n", points(g.OverTuned), points(g.OverHindsight))
	}
	if len(r.ClosedLoop) > 0 {
		printLoops(out, r.ClosedLoop)
	}
}

// points formats a difference in savings, and its confidence interval, in percentage points.
func points(d replay.Estimate) string {
	if d.Value < 0 {
		return fmt.Sprintf("%.1f points less (%.1f to %.1f)", -100*d.Value, -100*d.High, -100*d.Low)
	}
	return fmt.Sprintf("%.1f points more (%.1f to %.1f)", 100*d.Value, 100*d.Low, 100*d.High)
}

func printLoops(out *output.Printer, loops []replay.ClosedLoopResult) {
	out.Line("Closed loop: synthetic revocable tasks use all capacity that is predicted to be free")
	var rows [][]string
	for _, l := range loops {
		rows = append(rows, []string{l.Title(), l.Estimator, l.Parameter,
			percent(l.Overloads.Value), percent(l.Overloads.Low) + " to " + percent(l.Overloads.High), percent(l.ExcessP50), percent(l.ExcessP99),
			percent(l.Evictions), fmt.Sprintf("%.3f", l.Goodput.Value), fmt.Sprintf("%.3f to %.3f", l.Goodput.Low, l.Goodput.High), percent(l.Lost)})
	}
	out.Table([]string{"TRACE", "ESTIMATOR", "PARAMETER", "OVERLOADS", "95 %", "EXCESS P50", "P99", "EVICTED", "GOODPUT", "95 %", "LOST"}, rows)
}

func percent(v float64) string { return fmt.Sprintf("%.2f%%", 100*v) }
