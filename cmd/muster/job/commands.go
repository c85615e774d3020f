package job

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/output"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

// Commands are those of this package.
func Commands() []*cobra.Command {
	c := &cobra.Command{
		Use: "job", Short: "Run what has an end: now, at set times, after others", GroupID: "use",
		Long: `A job is a command or image that runs to its end, when it is due or when somebody says so. Its definition is a file in JSON or
YAML, with the fields of Metronome's jobs.`,
	}
	c.AddCommand(runCommand(), listCommand(), showCommand(), startCommand(), stopCommand(), removeCommand(), logsCommand())
	return []*cobra.Command{c}
}

// stamp is a time of the API.
type stamp struct{ time.Time }

// UnmarshalJSON takes null for no time.
func (t *stamp) UnmarshalJSON(b []byte) (err error) {
	if string(b) != "null" {
		t.Time, err = time.Parse(`"2006-01-02T15:04:05.000-0700"`, string(b))
	}
	return err
}

type (
	job struct {
		*jobs.Job
		ActiveRuns []run `json:"activeRuns"`
		Schedules  []struct {
			jobs.Schedule
			NextRunAt stamp `json:"nextRunAt"`
		} `json:"schedules"`
		History struct {
			Successes   int    `json:"successCount"`
			Failures    int    `json:"failureCount"`
			LastSuccess stamp  `json:"lastSuccessAt"`
			LastFailure stamp  `json:"lastFailureAt"`
			Successful  []past `json:"successfulFinishedRuns"`
			Failed      []past `json:"failedFinishedRuns"`
		} `json:"history"`
	}
	run struct {
		ID      string `json:"id"`
		Status  string `json:"status"`
		Created stamp  `json:"createdAt"`
		Tasks   []struct {
			ID      string `json:"id"`
			Status  string `json:"status"`
			Host    string `json:"host"`
			Message string `json:"message"`
		} `json:"tasks"`
	}
	past struct {
		ID       string   `json:"id"`
		Created  stamp    `json:"createdAt"`
		Finished stamp    `json:"finishedAt"`
		Tasks    []string `json:"tasks"`
	}
)

const all = "?embed=activeRuns&embed=schedules&embed=history"

func path(id string, more ...string) string {
	return (&url.URL{Path: strings.Join(append([]string{"/v1/jobs", id}, more...), "/")}).String()
}

func get(c *cobra.Command, nodes *client.Client, id string) (j job, err error) {
	return j, nodes.GetJSON(c.Context(), path(id)+all, &j)
}

func runCommand() *cobra.Command {
	c := service.Command("run FILE…", "Take up the jobs that files define", ask.Some("FILE"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		list, err := service.Definitions(c.InOrStdin(), args)
		if err != nil {
			return err
		}
		var out []jobs.Job
		for _, one := range list {
			fields, ok := one.(map[string]any)
			id, _ := fields["id"].(string)
			if !ok || id == "" {
				return errors.New("a job has no id")
			}
			var j jobs.Job
			err := nodes.SendJSON(c.Context(), http.MethodPost, "/v0/scheduled-jobs", one, &j)
			if status, ok := errors.AsType[*client.StatusError](err); ok && status.Code == http.StatusConflict {
				err = nodes.SendJSON(c.Context(), http.MethodPut, "/v0/scheduled-jobs/"+url.PathEscape(id), one, &j)
			}
			if err != nil {
				return err
			}
			out = append(out, j)
		}
		return output.Show(c, out, func(p *output.Printer) {
			for _, j := range out {
				p.Line("job %s is known: `muster job start %s` runs it now", j.ID, j.ID)
			}
		})
	})
	c.Long = `Takes up the jobs that files define, or changes them to what the files say. A file holds one definition or a list, in JSON or
YAML; - is the standard input. A job with a schedule runs when that is due; any job can be started by hand.`
	c.Example = `  muster job run - <<< '{"id": "backup", "run": {"cmd": "sh backup.sh", "cpus": 1, "mem": 128, "disk": 0},
    "schedules": [{"id": "nightly", "cron": "30 2 * * *", "timezone": "Europe/Berlin"}]}'`
	return c
}

func listCommand() *cobra.Command {
	return service.Command("list", "List the jobs", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
		var list []job
		if err := nodes.GetJSON(c.Context(), "/v1/jobs"+all, &list); err != nil {
			return err
		}
		return output.Show(c, list, func(out *output.Printer) {
			var rows [][]string
			for _, j := range list {
				h := j.History
				last := "-"
				switch {
				case h.LastFailure.After(h.LastSuccess.Time):
					last = "failed " + output.Since(h.LastFailure.Time) + " ago"
				case h.Successes > 0:
					last = "succeeded " + output.Since(h.LastSuccess.Time) + " ago"
				}
				rows = append(rows, []string{j.ID, fmt.Sprint(len(j.ActiveRuns)), last, fmt.Sprintf("%d/%d", h.Successes, h.Failures), j.next()})
			}
			out.Table([]string{"JOB", "RUNS", "LAST", "OK/FAILED", "NEXT"}, rows)
		})
	})
}

// next is when the job is due, by the clock of its schedule.
func (j job) next() string {
	for _, s := range j.Schedules {
		if in, err := time.LoadLocation(s.Timezone); err == nil && !s.NextRunAt.IsZero() {
			return s.NextRunAt.In(in).Format("Mon 2006-01-02 15:04 MST")
		}
	}
	return "-"
}

func showCommand() *cobra.Command {
	return service.Command("show JOB", "Show a job, its runs and what became of them", ask.One("JOB"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		j, err := get(c, nodes, args[0])
		if err != nil {
			return err
		}
		return output.Show(c, j, func(out *output.Printer) {
			out.Columns([][]string{{"job", j.ID}, {"runs", strings.Join(append([]string{j.Run.Cmd}, j.Run.Args...), " ")}, {"next", j.next()}})
			var rows [][]string
			for _, r := range j.ActiveRuns {
				for _, t := range r.Tasks {
					rows = append(rows, []string{r.ID, t.Status, output.Since(r.Created.Time), "-", t.ID})
				}
				if len(r.Tasks) == 0 {
					rows = append(rows, []string{r.ID, "waits for an offer", output.Since(r.Created.Time), "-", "-"})
				}
			}
			for status, list := range map[string][]past{"SUCCESS": j.History.Successful, "FAILED": j.History.Failed} {
				for _, r := range list {
					rows = append(rows, []string{r.ID, status, output.Since(r.Created.Time), r.Finished.Sub(r.Created.Time).Round(time.Second).String(), strings.Join(r.Tasks, " ")})
				}
			}
			slices.SortFunc(rows, func(a, b []string) int { return strings.Compare(b[0], a[0]) }) // runs are called by their time
			out.Line("")
			out.Table([]string{"RUN", "STATUS", "AGE", "TOOK", "TASKS"}, rows)
		})
	})
}

func startCommand() *cobra.Command {
	return service.Command("start JOB", "Run a job now", ask.One("JOB"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		var r run
		if err := nodes.SendJSON(c.Context(), http.MethodPost, path(args[0], "runs"), nil, &r); err != nil {
			return err
		}
		return output.Show(c, r, func(out *output.Printer) {
			out.Line("run %s has begun: `muster job logs %s` prints what it writes", r.ID, args[0])
		})
	})
}

func stopCommand() *cobra.Command {
	return service.Command("stop JOB [RUN…]", "End the runs of a job, or some of them", cobra.MinimumNArgs(1), func(c *cobra.Command, nodes *client.Client, args []string) error {
		stopped := args[1:]
		if len(stopped) == 0 {
			j, err := get(c, nodes, args[0])
			if err != nil {
				return err
			}
			for _, r := range j.ActiveRuns {
				stopped = append(stopped, r.ID)
			}
		}
		for _, id := range stopped {
			if err := nodes.SendJSON(c.Context(), http.MethodPost, path(args[0], "runs", id, "actions", "stop"), nil, nil); err != nil {
				return err
			}
		}
		return output.Show(c, stopped, func(out *output.Printer) {
			if len(stopped) == 0 {
				out.Line("job %s does not run", args[0])
			}
			for _, id := range stopped {
				out.Line("run %s is ended", id)
			}
		})
	})
}

func removeCommand() *cobra.Command {
	var stop bool
	c := service.Command("remove JOB…", "Forget jobs, with their history", ask.Some("JOB"), func(c *cobra.Command, nodes *client.Client, args []string) error {
		for _, id := range args {
			if err := nodes.SendJSON(c.Context(), http.MethodDelete, fmt.Sprintf("%s?stopCurrentJobRuns=%t", path(id), stop), nil, nil); err != nil {
				return err
			}
		}
		return output.Show(c, args, func(out *output.Printer) {
			for _, id := range args {
				out.Line("job %s is removed", id)
			}
		})
	})
	c.Flags().BoolVar(&stop, "stop", false, "end their runs, too")
	return c
}

func logsCommand() *cobra.Command {
	var follow, stderr bool
	c := service.Command("logs JOB [RUN]", "Print what a run has written: the last one, if none is named", cobra.RangeArgs(1, 2), func(c *cobra.Command, nodes *client.Client, args []string) error {
		j, err := get(c, nodes, args[0])
		if err != nil {
			return err
		}
		name := "stdout"
		if stderr {
			name = "stderr"
		}
		list := j.tasksOf(append(args, "")[1])
		if len(list) == 0 {
			return errors.New("there is no such run, or it has not begun: `muster job show " + args[0] + "` lists them")
		}
		for _, t := range list {
			if err := tasks.PrintLog(c, nodes, "", t, name, follow); err != nil {
				return err
			}
		}
		return nil
	})
	c.Flags().BoolVarP(&follow, "follow", "f", false, "go on until it ends")
	c.Flags().BoolVar(&stderr, "stderr", false, "print its standard error instead")
	return c
}

// tasksOf are the tasks of a run, of the newest for "".
func (j job) tasksOf(id string) (out []string) {
	newest := ""
	consider := func(run string, tasks []string) {
		if run == id || id == "" && run > newest && len(tasks) > 0 {
			newest, out = run, tasks
		}
	}
	for _, r := range j.ActiveRuns {
		var list []string
		for _, t := range r.Tasks {
			list = append(list, t.ID)
		}
		consider(r.ID, list)
	}
	for _, r := range append(j.History.Successful, j.History.Failed...) {
		consider(r.ID, r.Tasks)
	}
	return out
}
