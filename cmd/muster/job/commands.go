package job

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/service"
	"muster/cmd/muster/tasks"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

// Commands returns the "job" command with its subcommands.
func Commands() []*cobra.Command {
	c := &cobra.Command{
		Use: "job", Short: "Run batch jobs on demand, on a schedule or after other jobs",
		Long: `A job is a command or an image that runs to completion. It is defined in a JSON or YAML file
that has the fields of a Metronome job.`,
	}
	c.AddCommand(
		runCommand(),
		service.Command("list", "List jobs", cobra.NoArgs, listJobs),
		service.Command("show JOB", "Show a job and its runs", cli.ExactlyOneArg("JOB"), showJob),
		service.Command("start JOB [NAME=VALUE…]", "Run a job now, with values for its parameters",
			cli.AtLeastOneArg("JOB"), startRun),
		service.Command("stop JOB [RUN…]", "Stop all or some runs of a job", cobra.MinimumNArgs(1), stopRuns),
		removeCommand(),
		logsCommand(),
	)
	return []*cobra.Command{c}
}

func startRun(c *cobra.Command, nodes *client.Client, args []string) error {
	parameters, err := parseParameters(args[1:])
	if err != nil {
		return err
	}
	var r run
	body := map[string]any{"parameters": parameters}
	if err := nodes.SendJSON(c.Context(), http.MethodPost, jobPath(args[0], "runs"), body, &r); err != nil {
		return err
	}
	if len(r.Parameters) < len(parameters) {
		return fmt.Errorf("run %s started without its parameters, because the leader runs an earlier release", r.ID)
	}
	if r.Status == jobs.Failed {
		return fmt.Errorf("run %s failed: %s", r.ID, r.Message)
	}
	return output.Show(c, r, func(out *output.Printer) {
		out.Line("run %s started; `muster job logs %s` prints its output", r.ID, args[0])
	})
}

func parseParameters(args []string) (map[string]string, error) {
	parameters := map[string]string{}
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("parameter %q must have the form NAME=VALUE", arg)
		}
		if _, repeated := parameters[name]; repeated {
			return nil, fmt.Errorf("parameter %q is given twice", name)
		}
		parameters[name] = value
	}
	return parameters, nil
}

func stopRuns(c *cobra.Command, nodes *client.Client, args []string) error {
	id, runs := args[0], args[1:]
	all := len(runs) == 0
	if all {
		j, err := getJob(c, nodes, id)
		if err != nil {
			return err
		}
		for _, r := range j.ActiveRuns {
			runs = append(runs, r.ID)
		}
	}
	stopped := []string{}
	for _, run := range runs {
		err := nodes.SendJSON(c.Context(), http.MethodPost, jobPath(id, "runs", run, "actions", "stop"), nil, nil)
		if all && hasStatus(err, http.StatusNotFound) {
			continue // the run has finished in the meantime
		}
		if err != nil {
			return err
		}
		stopped = append(stopped, run)
	}
	return output.Show(c, stopped, func(out *output.Printer) {
		if len(stopped) == 0 {
			out.Line("job %s has no active runs", id)
		}
		for _, run := range stopped {
			out.Line("run %s stopped", run)
		}
	})
}

func removeCommand() *cobra.Command {
	var stop bool
	remove := func(c *cobra.Command, nodes *client.Client, ids []string) error {
		for _, id := range ids {
			path := fmt.Sprintf("%s?stopCurrentJobRuns=%t", jobPath(id), stop)
			if err := nodes.SendJSON(c.Context(), http.MethodDelete, path, nil, nil); err != nil {
				return err
			}
		}
		return output.Show(c, ids, func(out *output.Printer) {
			for _, id := range ids {
				out.Line("job %s removed", id)
			}
		})
	}
	c := service.Command("remove JOB…", "Delete jobs and their history", cli.AtLeastOneArg("JOB"), remove)
	c.Flags().BoolVar(&stop, "stop", false, "also stop the active runs of the jobs")
	return c
}

func logsCommand() *cobra.Command {
	var follow, stderr bool
	printLogs := func(c *cobra.Command, nodes *client.Client, args []string) error {
		j, err := getJob(c, nodes, args[0])
		if err != nil {
			return err
		}
		file, run := "stdout", ""
		if stderr {
			file = "stderr"
		}
		if len(args) > 1 {
			run = args[1]
		}
		ids := j.tasksOf(run)
		if len(ids) == 0 {
			return fmt.Errorf("the run does not exist or has no tasks; `muster job show %s` lists the runs", args[0])
		}
		for _, id := range ids {
			if err := tasks.PrintLog(c, nodes, "", id, file, follow); err != nil {
				return err
			}
		}
		return nil
	}
	const short = "Print the output of a job run (default: the latest)"
	c := service.Command("logs JOB [RUN]", short, cobra.RangeArgs(1, 2), printLogs)
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing until the run ends")
	cli.AddSinceFlag(c)
	c.Flags().BoolVar(&stderr, "stderr", false, "print standard error instead of standard output")
	return c
}
