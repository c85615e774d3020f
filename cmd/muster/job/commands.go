package job

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// Commands returns the "job" command with its subcommands.
func Commands() []*cobra.Command {
	c := &cobra.Command{
		Use: "job", Short: "Run batch jobs on demand, on a schedule or after other jobs",
		Long: `A job is a command or an image that runs to completion. It is defined in a JSON or YAML file
that has the fields of a Metronome job.`,
	}

	list := cli.ServiceCommand("list", "List jobs", cobra.NoArgs, listJobs)
	list.Long = `Shows the active runs of each job, its last result, its numbers of successful, failed and skipped
runs, and when it runs next.`
	list.Example = `  muster job list`

	show := cli.ServiceCommand("show JOB", "Show a job and its runs", cli.ExactlyOneArg("JOB"), showJob)
	show.Long = `It explains why a run is waiting or has failed. For the output of a run, see "muster job logs".`
	show.Example = `  muster job show report`

	stop := cli.ServiceCommand("stop JOB [RUN…]", "Stop all or some runs of a job", cobra.MinimumNArgs(1), stopRuns)
	stop.Long = `A stopped run counts as a failure. The job and its schedules stay. Without RUN, all active runs
stop. "muster job retry" continues a stopped run with its unfinished items.`
	stop.Example = `  muster job stop report`
	cli.MarkDestructive(stop)

	c.AddCommand(runCommand(), list, show, startCommand(), retryCommand(), stop, removeCommand(), logsCommand(),
		fetchCommand())
	return []*cobra.Command{c}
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

	var effects []string
	for _, run := range runs {
		effects = append(effects, fmt.Sprintf("stop the run %s of the job %s", run, id))
	}
	if err := cli.ApproveEffects(c, effects...); err != nil {
		return err
	}

	stopped := []string{}
	for _, run := range runs {
		err := nodes.SendJSON(c.Context(), http.MethodPost, jobPath(id, "runs", run, "actions", "stop"), nil, nil)
		if all && cli.HasStatus(err, http.StatusNotFound) {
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
			noteUnfinishedItems(c, nodes, id, run)
		}
	})
}

// noteUnfinishedItems says how to continue a stopped run that has several items.
func noteUnfinishedItems(c *cobra.Command, nodes *client.Client, job, id string) {
	var r run
	err := nodes.GetJSON(c.Context(), jobPath(job, "runs", id)+"?tasks=false", &r)
	if err != nil {
		output.Notef(c, "warning: failed to read the items of run %s: %v", id, cli.DescribeError(err, nodes))
	} else if r.Items.Unfinished != "" {
		output.Notef(c, "%s", describeUnfinished(job, id, r.Items.Unfinished))
	}
}

func describeUnfinished(job, run, items string) string {
	return fmt.Sprintf("items that did not run to completion: %s; continue with `muster job retry %s %s`", items, job, run)
}

func removeCommand() *cobra.Command {
	var stop bool
	remove := func(c *cobra.Command, nodes *client.Client, ids []string) error {
		if err := cli.Approve(c, func() ([]string, error) { return removalEffects(c, nodes, ids, stop) }); err != nil {
			return err
		}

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
	c := cli.ServiceCommand("rm JOB…", "Delete jobs and their history", cli.AtLeastOneArg("JOB"), remove)
	c.Long = `A job that has active runs is deleted only with --stop.`
	c.Example = `  muster job rm report
  muster job rm report --stop`
	c.Flags().BoolVar(&stop, "stop", false, "also stop the active runs of the jobs")
	return cli.MarkDestructive(c)
}

func removalEffects(c *cobra.Command, nodes *client.Client, ids []string, stop bool) (effects []string, _ error) {
	for _, id := range ids {
		j, err := getJob(c, nodes, id)
		if err != nil {
			return nil, err
		}
		if n := len(j.ActiveRuns); n > 0 && !stop {
			return nil, fmt.Errorf("job %s has %s: add --stop", id, output.Count(n, "active run"))
		} else if n > 0 {
			effects = append(effects, fmt.Sprintf("stop %s of the job %s", output.Count(n, "run"), id))
		}
		effects = append(effects, fmt.Sprintf("delete the job %s with its history", id))
	}
	return effects, nil
}
