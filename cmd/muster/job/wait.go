package job

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/api/logsource"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

const progressInterval = 2 * time.Second

// watchRun passes a run to handle, and with follow repeats that until the run has ended.
func watchRun(
	c *cobra.Command, nodes *client.Client, path string, follow bool, handle func(*client.Client, run) error,
) (r run, err error) {
	check := func() (bool, error) {
		r = run{}
		err := nodes.GetJSON(c.Context(), path, &r)
		if err == nil {
			err = handle(nodes, r)
		}
		return hasEnded(r.Status), err
	}
	if follow {
		cli.UseAnyNode(c)
		err = cli.Await(c.Context(), check)
	} else {
		_, err = check()
	}
	return r, err
}

// awaitRun shows the progress of a run, and returns an error unless it succeeds.
func awaitRun(c *cobra.Command, nodes *client.Client, job, id string) error {
	r, err := showProgress(c, nodes, job, id)
	return reportEnd(c, job, id, r, err)
}

// followRun is like awaitRun, but also prints the run's output. Standard output gets only that of the tasks.
func followRun(c *cobra.Command, nodes *client.Client, job, id string) error {
	toStderr := *c
	toStderr.SetOut(c.ErrOrStderr())
	l := runLogs{Follow: true, on: &resolve.Selection{}, quiet: true}
	printed := make(chan error)
	ctx, stopPrinting := context.WithCancel(c.Context())
	defer stopPrinting()
	printer := *c
	printer.SetContext(ctx)
	path := jobPath(job, "runs", id)
	p := logs.NewPrinter(&printer, nodes, l.Options)
	p.TaskPrefixes = []string{logsource.Query{Job: job}.TaskPrefix() + id}
	go func() { printed <- l.print(&printer, nodes, p, path) }()

	r, err := showProgress(c, nodes, job, id)
	if err != nil { // the run has not ended
		stopPrinting()
	}
	printErr := <-printed
	return cmp.Or(reportEnd(&toStderr, job, id, r, err), printErr)
}

// showProgress prints the progress of a run to standard error, and returns the run when it has ended.
func showProgress(c *cobra.Command, nodes *client.Client, job, id string) (run, error) {
	shown, shownAt := "", time.Now()
	var obstacles obstacleWatch
	return watchRun(c, nodes, jobPath(job, "runs", id)+"?tasks=false", true, func(_ *client.Client, r run) error {
		progress := describeItems(r.Items)
		if r.Items.Running == 0 && r.Message != "" {
			progress += "; " + r.Message
		}
		if r.Obstacle != nil {
			progress += "; " + r.Obstacle.Remedy
		}
		if progress != shown && time.Since(shownAt) >= progressInterval && !hasEnded(r.Status) {
			output.Notef(c, "%s", progress)
			shown, shownAt = progress, time.Now()
		}
		return obstacles.check(time.Now(), job, r)
	})
}

// reportEnd reports the results of showProgress, and returns an error unless the run has succeeded.
func reportEnd(c *cobra.Command, job, id string, r run, err error) error {
	if c.Context().Err() != nil {
		return fmt.Errorf("interrupted: the run continues; `muster job stop %s %s` stops it", job, id)
	}
	if err == nil {
		err = output.Result(c, r, "run %s ended: %s", id, describeItems(r.Items))
	}
	if err != nil || r.Status == jobs.Success {
		return err
	}
	if r.Items.Unfinished != "" {
		r.Message += "\nitems that did not run to completion: " + r.Items.Unfinished
	}
	item := ""
	if len(r.Items.Failed) > 0 && r.Items.Total > 1 {
		item = fmt.Sprint(" --item ", r.Items.Failed[0])
	}
	return fmt.Errorf("run %s failed: %s\nsee `muster job logs %s %[1]s --stderr%[4]s`, then `muster job retry %[3]s %[1]s`",
		id, r.Message, job, item)
}

func describeItems(items jobs.Items) string {
	if items.Total == 0 {
		return "the leader's release does not report items"
	}
	text := fmt.Sprintf("%d of %d succeeded", items.Succeeded, items.Total)
	add := func(count int, state string) {
		if count > 0 {
			text += fmt.Sprintf(", %d %s", count, state)
		}
	}
	add(items.Running, "running")
	add(len(items.Retrying), "retrying")
	add(len(items.Failed), "failed")
	if items.Unfinished != "" {
		add(items.Total-items.Succeeded-items.Running-len(items.Failed), "unfinished")
	}
	return text
}
