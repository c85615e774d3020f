package job

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/resolve"
	"muster/node/api/logsource"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

func logsCommand() *cobra.Command {
	var l runLogs
	printLogs := func(c *cobra.Command, nodes *client.Client, args []string) error {
		path, err := runPath(c, nodes, args[0], optionalArg(args, 1), !l.Follow)
		if err != nil {
			return err
		}
		if l.on, err = resolve.Select(c, nodes); err != nil {
			return err
		}
		p := logs.NewPrinter(c, nodes, l.Options)
		p.TaskPrefixes = []string{logsource.Query{Job: args[0]}.TaskPrefix()}
		if err := l.applyPeriod(c, nodes, p, args, path); err != nil {
			return err
		}
		if err := l.print(c, nodes, p, path); err != nil || len(l.selected)+len(l.earlier) > 0 {
			return err
		}
		var agents []string
		for _, t := range l.run.Tasks {
			agents = append(agents, t.Agent)
		}
		return cmp.Or(l.on.Check("run "+l.run.ID, agents),
			fmt.Errorf("run %s has no such tasks (%s); `muster job show %s` lists the runs",
				l.run.ID, cmp.Or(l.run.Message, describeItems(l.run.Items)), args[0]))
	}
	const short = "Print the output of a job run (default: the latest)"
	c := cli.ServiceCommand("logs JOB [RUN]", short, cobra.RangeArgs(1, 2), printLogs)
	c.Long = `Prints the standard output and standard error of a run. With --since, --until or --grep and no RUN, it covers all
runs in the period. "muster job show" lists the runs. For a run with several items, --item selects some of them.`
	c.Example = `  muster job logs report --follow
  muster job logs report --since 24h --grep error
  muster job logs render --item 3,4 --stderr`
	c.Flags().IntSliceVar(&l.items, "item", nil, "print only the items with these numbers")
	l.AddFlags(c)
	resolve.AddSelectors(c)
	return c
}

// runLogs prints the output of a run's tasks, one after another in the order of their launches.
type runLogs struct {
	logs.Options
	on      *resolve.Selection
	items   []int
	quiet   bool          // do not explain an empty output
	earlier []logs.Source // of the period's other runs

	run      run // its latest state
	selected []task
}

func (l *runLogs) print(c *cobra.Command, nodes *client.Client, p *logs.Printer, path string) error {
	all := newSandboxes(c, nodes)
	if l.Follow {
		cli.UseAnyNode(c)
	}
	err := p.Run(func() ([]logs.Source, bool, error) {
		var r run
		if err := nodes.GetJSON(c.Context(), path, &r); err != nil {
			return nil, false, err
		}
		l.run = r
		l.selected = l.selectTasks(r)
		return slices.Concat(l.earlier, l.sources(all)), !hasEnded(r.Status), nil
	})
	if err = cmp.Or(err, context.Cause(c.Context())); err != nil {
		return err
	}
	errs, failures := itemErrors{}, p.Failures()
	for _, t := range l.selected {
		if err := errs[t.Item]; err != nil {
			p.Notef("warning: no output is available for an earlier attempt of item %d: %v", t.Item, err)
		}
		if errs[t.Item] = failures[t.ID]; errs[t.Item] == nil || t.Status == jobs.Starting {
			delete(errs, t.Item) // the node of an earlier attempt may be lost
		}
		if !p.HasOutput() && !l.quiet && t.Status != jobs.Success && (l.run.Items.Total <= 1 || len(l.items) > 0) {
			p.Notef("%s is empty; the task is %s", l.Stream(), strings.TrimSuffix(t.Status+": "+t.Message, ": "))
		}
	}
	if len(errs) == 0 && slices.ContainsFunc(l.earlier, func(s logs.Source) bool { return failures[s.Task] != nil }) {
		return p.Incomplete()
	}
	return errs.summary("output", nodes)
}

func (l *runLogs) selectTasks(r run) []task {
	return slices.DeleteFunc(slices.Clone(r.Tasks), func(t task) bool {
		return (len(l.items) > 0 && !slices.Contains(l.items, t.Item)) || !l.on.Includes(t.Agent)
	})
}

func (l *runLogs) sources(all *sandboxes) (list []logs.Source) {
	for _, t := range l.selected {
		s := all.source(t)
		s.Both = true
		s.Done = hasEnded(t.Status) || hasEnded(l.run.Status)
		if len(l.earlier) > 0 {
			s.Prefix = runPrefix(t.ID)
		}
		if list = append(list, s); l.Follow && !s.Done {
			break // the following tasks wait for their turn
		}
	}
	return list
}
