package job

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

func logsCommand() *cobra.Command {
	var p logPrinter
	var stderr bool
	printLogs := func(c *cobra.Command, nodes *client.Client, args []string) error {
		path, err := runPath(c, nodes, args[0], optionalArg(args, 1), !p.follow)
		if err != nil {
			return err
		}
		p.cmd, p.file, p.printed, p.errs = c, "stdout", map[string]bool{}, itemErrors{}
		if stderr {
			p.file = "stderr"
		}
		r, err := watchRun(c, nodes, path, p.follow, p.printNew)
		if err == nil && len(p.printed) == 0 {
			return fmt.Errorf("run %s has no such tasks (%s); `muster job show %s` lists the runs",
				r.ID, cmp.Or(r.Message, describeItems(r.Items)), args[0])
		}
		return cmp.Or(err, p.errs.summary("output", nodes))
	}
	const short = "Print the output of a job run (default: the latest)"
	c := service.Command("logs JOB [RUN]", short, cobra.RangeArgs(1, 2), printLogs)
	c.Flags().BoolVarP(&p.follow, "follow", "f", false, "keep printing until the run ends")
	c.Flags().IntSliceVar(&p.items, "item", nil, "print only the items with these numbers")
	cli.AddSinceFlag(c)
	c.Flags().BoolVar(&stderr, "stderr", false, "print standard error instead of standard output")
	return c
}

// logPrinter prints the output of a run's tasks, one after another in the order of their launches.
type logPrinter struct {
	cmd     *cobra.Command
	file    string
	follow  bool
	items   []int
	printed map[string]bool // by task ID; false after a failure
	errs    itemErrors
}

func (p *logPrinter) printNew(nodes *client.Client, r run) error {
	all := newSandboxes(p.cmd, nodes)
	for _, t := range r.Tasks {
		retry := p.errs[t.Item] != nil && hasEnded(r.Status) && !p.printed[t.ID] // its node may be back
		if _, tried := p.printed[t.ID]; tried && !retry || len(p.items) > 0 && !slices.Contains(p.items, t.Item) {
			continue
		}
		if p.follow && t.Status == jobs.Starting && !hasEnded(r.Status) {
			break // it may have no sandbox yet
		}
		p.printed[t.ID] = false
		live := p.follow && !hasEnded(t.Status)
		if err := p.printTask(all, t, live, r.Items.Total <= 1 || len(p.items) > 0); err == nil {
			p.printed[t.ID] = true
			delete(p.errs, t.Item) // the node of an earlier attempt may be lost
		} else if t.Status != jobs.Starting {
			p.errs[t.Item] = err
		}
		if live && !hasEnded(r.Status) {
			break // the states of the following tasks are outdated
		}
	}
	return context.Cause(p.cmd.Context())
}

// printTask prints one task's output. With explain, it also searches the cluster if the output is missing or empty.
// That is too slow for thousands of tasks.
func (p *logPrinter) printTask(all *sandboxes, t task, live, explain bool) error {
	agent, dir, err := all.locate(t)
	var size uint64
	if err == nil && !live {
		done := make(chan struct{})
		close(done)
		size, err = cli.FollowOutput(p.cmd, agent, dir+"/"+p.file, p.cmd.OutOrStdout(), time.Second, done)
	}
	if live || explain && size == 0 && (err != nil || t.Status != jobs.Success) {
		return tasks.PrintLog(p.cmd, all.nodes, "", t.ID, p.file, live)
	}
	if cli.HasStatus(err, http.StatusNotFound) {
		return sandboxDeleted(t)
	}
	return err
}
