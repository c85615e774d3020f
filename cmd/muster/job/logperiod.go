package job

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/node/api/logsource"
	"muster/node/client"
)

// applyPeriod finds the tasks of the period outside the run at the path latest. args are those
// of "job logs".
func (l *runLogs) applyPeriod(
	c *cobra.Command, nodes *client.Client, p *logs.Printer, args []string, latest string,
) error {
	h, err := p.History(logsource.Query{Job: args[0]})
	if err != nil {
		return err
	}
	if !h.AllVersions || len(args) > 1 {
		return nil
	}

	j, err := getJob(c, nodes, args[0])
	if err != nil {
		return err
	}
	if evicted := j.History.evictedUntil(); evicted.After(l.Since.Time) && len(l.items) > 0 {
		p.Warn("the job's history is truncated: runs that ended before " + evicted.Format(time.RFC3339) + " may be missing")
	} else if evicted.After(l.Since.Time) {
		p.Warn(h.Gaps...)
	}

	return l.findEarlierTasks(c, nodes, j, h.List, path.Base(latest))
}

// findEarlierTasks sets l.earlier to the tasks of the period that do not belong to the latest run.
func (l *runLogs) findEarlierTasks(c *cobra.Command, nodes *client.Client, j job, h logsource.List, latest string) error {
	// Runs are stored with their items. The task history reaches further back for a frequent job.
	var tasks []task
	for _, id := range j.runsBetween(l.Since.Time, l.Until.Time) {
		var r run
		err := nodes.GetJSON(c.Context(), jobPath(j.ID, "runs", id), &r)
		if err != nil && !cli.HasStatus(err, http.StatusNotFound) { // it may just have left the history
			return fmt.Errorf("read run %s: %w", id, err)
		}
		tasks = append(tasks, l.selectTasks(r)...)
	}
	offline := map[string]bool{}
	for _, t := range h.Tasks {
		offline[t.Agent] = t.Offline
		if len(l.items) == 0 && l.on.Includes(t.Agent) {
			tasks = append(tasks, task{ID: t.ID, Agent: t.Agent, Host: cmp.Or(t.Node, t.Agent)})
		}
	}

	tasks = slices.DeleteFunc(tasks, func(t task) bool { return runOf(t.ID) == latest })
	slices.SortStableFunc(tasks, func(a, b task) int { return strings.Compare(runOf(a.ID), runOf(b.ID)) })
	for _, t := range tasks {
		s := logs.Source{
			Task: t.ID, Agent: t.Agent, Name: t.Host, Sandbox: logsource.SandboxPath(h.Framework, t.ID),
			Prefix: runPrefix(t.ID), Both: true, Done: true, Optional: !offline[t.Agent],
		}
		if offline[t.Agent] {
			s.Err = logs.ErrOffline
		}
		l.earlier = append(l.earlier, s)
	}
	return nil
}

// runOf returns the ID of the run that has launched a task. It begins with the run's time.
func runOf(task string) string {
	_, rest, _ := strings.Cut(task, "_")
	id, _, _ := strings.Cut(rest, ".")
	return id
}

func runPrefix(task string) string { return runOf(task) + "  " }

// runsBetween returns the IDs of the known runs that were active in a period. until may be zero.
func (j job) runsBetween(since, until time.Time) (ids []string) {
	for _, r := range slices.Concat(j.History.Successful, j.History.Failed) {
		if !r.Finished.Before(since) && (until.IsZero() || r.Created.Before(until)) {
			ids = append(ids, r.ID)
		}
	}
	for _, r := range j.ActiveRuns {
		ids = append(ids, r.ID)
	}
	return ids
}

// evictedUntil returns the time before which finished runs are missing, or the zero time if none is.
func (h history) evictedUntil() (until time.Time) {
	check := func(count int, newestFirst []finishedRun) {
		if n := len(newestFirst); 0 < n && n < count && newestFirst[n-1].Finished.After(until) {
			until = newestFirst[n-1].Finished.Time
		}
	}
	check(h.Successes, h.Successful)
	check(h.Failures, h.Failed)
	return until
}
