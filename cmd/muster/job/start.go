package job

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/jobs"
)

func startCommand() *cobra.Command {
	start := func(c *cobra.Command, nodes *client.Client, args []string) error {
		parameters, err := parseParameters(args[1:])
		if err != nil {
			return err
		}
		var r run
		body := map[string]any{"parameters": parameters}
		if err := nodes.SendJSON(c.Context(), http.MethodPost, jobPath(args[0], "runs"), body, &r); err != nil {
			return err
		}
		return reportStart(c, nodes, args[0], r)
	}
	const short = "Run a job now, with values for its parameters"
	c := withWaitFlags(cli.ServiceCommand("start JOB [NAME=VALUE…]", short, cli.AtLeastOneArg("JOB"), start))
	c.Long = `Starts a run and returns immediately, unless you pass --wait or --follow. Each NAME must be one of
the parameters that the job defines.`
	c.Example = `  muster job start report
  muster job start report DAY=2026-12-24 --follow`
	return c
}

func retryCommand() *cobra.Command {
	retry := func(c *cobra.Command, nodes *client.Client, args []string) error {
		path, err := runPath(c, nodes, args[0], optionalArg(args, 1), false)
		if err != nil {
			return err
		}
		var r run
		if err := nodes.SendJSON(c.Context(), http.MethodPost, path+"/actions/retry", nil, &r); err != nil {
			return err
		}
		return reportStart(c, nodes, args[0], r)
	}
	const short = "Repeat the items of a run that have not succeeded (default: the latest run)"
	c := withWaitFlags(cli.ServiceCommand("retry JOB [RUN]", short, cobra.RangeArgs(1, 2), retry))
	c.Long = `Starts a new run with the job's current definition and the failed run's parameters. It takes over the
successful items with their logs and files, and runs only the others.`
	c.Example = `  muster job retry render --wait`
	return c
}

func withWaitFlags(c *cobra.Command) *cobra.Command {
	cli.AddWaitFlag(c, false)
	c.Flags().BoolP("follow", "f", false, "wait, print the run's output, and exit with status 1 if it fails")
	return c
}

func reportStart(c *cobra.Command, nodes *client.Client, job string, r run) error {
	switch follow, err := c.Flags().GetBool("follow"); {
	case err != nil:
		return err
	case r.Status == jobs.Failed:
		return fmt.Errorf("run %s failed: %s", r.ID, r.Message)
	case follow:
		output.Notef(c, "run %s started", r.ID)
		return followRun(c, nodes, job, r.ID)
	case cli.Waits(c):
		output.Notef(c, "run %s started", r.ID)
		return awaitRun(c, nodes, job, r.ID)
	}
	if r.Obstacle != nil {
		output.Notef(c, "warning: the run cannot start yet: %v", r.Obstacle)
	}
	return output.Result(c, r, "run %s started; `muster job logs %s` prints its output", r.ID, job)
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
