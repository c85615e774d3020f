package job

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

func listJobs(c *cobra.Command, nodes *client.Client, _ []string) error {
	return cli.Show(c, nodes, "/v1/jobs"+embedAll, func(out *output.Printer, list []job) {
		var rows [][]string
		for _, j := range list {
			h := j.History
			rows = append(rows, []string{
				j.ID, fmt.Sprint(len(j.ActiveRuns)), h.lastResult(), fmt.Sprintf("%d/%d", h.Successes, h.Failures),
				fmt.Sprint(h.Skipped), j.nextRun(),
			})
		}
		out.Table([]string{"JOB", "RUNS", "LAST", "OK/FAILED", "SKIPPED", "NEXT"}, rows)
		for _, j := range list {
			if j.Problem != "" {
				out.Line("\njob %s is quarantined: %s", j.ID, j.Problem)
			}
		}
	})
}

func (h history) lastResult() string {
	switch {
	case h.LastFailure.After(h.LastSuccess.Time):
		return "failed " + output.Since(h.LastFailure.Time) + " ago"
	case h.Successes > 0:
		return "succeeded " + output.Since(h.LastSuccess.Time) + " ago"
	}
	return "-"
}

func showJob(c *cobra.Command, nodes *client.Client, args []string) error {
	j, err := getJob(c, nodes, args[0])
	if err != nil {
		return err
	}
	j.addEvictions(c, nodes)
	return output.Show(c, j, func(out *output.Printer) {
		out.Columns(j.facts())
		out.Line("")
		rows, notes := j.runRows()
		out.Table([]string{"RUN", "STATUS", "AGE", "DURATION", "TASKS"}, rows)
		if len(notes) > 0 {
			out.Line("")
			out.Columns(notes[:min(len(notes), maxNotes)])
		}
	})
}

// maxNotes is the maximum number of runs whose status message "job show" prints.
const maxNotes = 10

// maxListedTasks is the number of items above which "job show" prints counts instead of task IDs.
const maxListedTasks = 4

func (j job) facts() [][]string {
	facts := [][]string{{"job", j.ID}}
	add := func(name, value string) {
		if value != "" {
			facts = append(facts, []string{name, value})
		}
	}
	add("quarantined", j.Problem)
	if j.Run.IgnoresCmd() {
		j.Run.Cmd = ""
	}
	add("command", strings.TrimSpace(j.Run.Cmd+" "+strings.Join(j.Run.Args, " ")))
	if j.Run.Docker != nil {
		add("image", j.Run.Docker.Image)
	} else if j.Run.UCR != nil {
		add("image", j.Run.UCR.Image.ID)
	}
	add("role", j.Run.Role)
	if j.Run.Priority != 0 {
		add("priority", fmt.Sprint(j.Run.Priority))
	}
	for _, name := range slices.Sorted(maps.Keys(j.Run.Parameters)) {
		if value := j.Run.Parameters[name].Default; value != nil {
			add("parameter", fmt.Sprintf("%s (default %q)", name, *value))
		} else {
			add("parameter", name+" (required)")
		}
	}
	for _, s := range j.Schedules {
		state := s.Timezone
		if !s.Enabled {
			state += ", disabled"
		}
		add("schedule", fmt.Sprintf("%s (%s)", s.Cron, state))
	}
	for _, d := range j.Dependencies {
		if d.Results != "" {
			d.ID += fmt.Sprintf(" (results %q)", d.Results)
		}
		add("after", d.ID)
	}
	for _, r := range j.Pending {
		add("pending", fmt.Sprintf("run %s of %s waits for matching runs of the other dependencies", r.Run, r.Job))
	}
	add("next", j.nextRun())
	add("evictions", describeEvictions(j.Evictions))
	if h := j.History; h.Skipped > 0 {
		add("skipped", fmt.Sprintf("%d, last %s ago: %s", h.Skipped, output.Since(h.LastSkip.Time), h.SkipReason))
	}
	return facts
}

// runRows returns the table rows for a job's runs, and the runs' status messages. Both are sorted newest first.
func (j job) runRows() (rows, notes [][]string) {
	note := func(run, message string) {
		if message != "" {
			notes = append(notes, []string{run, message})
		}
	}
	noteItems := func(run, state string, numbers []int) {
		if len(numbers) > 0 {
			note(run, state+" items: "+jobs.FormatItems(numbers))
		}
	}
	for _, r := range j.ActiveRuns {
		age := output.Since(r.Created.Time)
		if r.Items.Total > maxListedTasks {
			rows, r.Tasks = append(rows, []string{r.ID, r.Status, age, "-", describeItems(r.Items)}), nil
			noteItems(r.ID, "retrying", r.Items.Retrying)
			noteItems(r.ID, "failed", r.Items.Failed)
		} else if r.Status == jobs.Initial {
			rows = append(rows, []string{r.ID, r.Status, age, "-", "-"})
		}
		for _, t := range r.Tasks {
			rows = append(rows, []string{r.ID, t.Status, age, "-", t.ID})
		}
		if n := len(r.Tasks); n > 0 && r.Tasks[n-1].Message != "" {
			note(r.ID, fmt.Sprintf("task failed on %s: %s", r.Tasks[n-1].Host, r.Tasks[n-1].Message))
		}
		note(r.ID, r.Message)
		note(r.ID, describeInputs(r.Parameters, r.After, r.RetryOf))
	}
	addFinished := func(status string, runs []finishedRun) {
		for _, r := range runs {
			took := r.Finished.Sub(r.Created.Time).Round(time.Second).String()
			tasks := cmp.Or(strings.Join(r.Tasks, " "), "-")
			if r.Items.Total > maxListedTasks {
				tasks = describeItems(r.Items)
			}
			rows = append(rows, []string{r.ID, status, output.Since(r.Created.Time), took, tasks})
			note(r.ID, r.Message)
			if r.Items.Unfinished != "" && !j.isRetried(r.ID) {
				note(r.ID, describeUnfinished(j.ID, r.ID, r.Items.Unfinished))
			}
			note(r.ID, describeInputs(r.Parameters, r.After, r.RetryOf))
		}
	}
	addFinished(jobs.Success, j.History.Successful)
	addFinished(jobs.Failed, j.History.Failed)
	newestFirst := func(a, b []string) int { return strings.Compare(b[0], a[0]) } // a run's ID begins with its time
	slices.SortStableFunc(rows, newestFirst)
	slices.SortStableFunc(notes, newestFirst)
	return rows, notes
}

// describeInputs returns a run's parameters, the runs of its dependencies, and the run that it repeats.
func describeInputs(values map[string]string, after []jobs.RunRef, retryOf string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, fmt.Sprintf("%s=%q", name, values[name]))
	}
	for _, r := range after {
		pairs = append(pairs, fmt.Sprintf("(after run %s of %s)", r.Run, r.Job))
	}
	if retryOf != "" {
		pairs = append(pairs, fmt.Sprintf("(retry of run %s)", retryOf))
	}
	return strings.Join(pairs, " ")
}

// isRetried reports whether another run has taken over the items of a run.
func (j job) isRetried(id string) bool {
	repeats := func(r finishedRun) bool { return r.RetryOf == id }
	return slices.ContainsFunc(j.History.Successful, repeats) || slices.ContainsFunc(j.History.Failed, repeats) ||
		slices.ContainsFunc(j.ActiveRuns, func(r run) bool { return r.RetryOf == id })
}
