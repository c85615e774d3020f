package compose

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
)

func logsCommand(files *projectFiles) *cobra.Command {
	o, number := logs.Options{Layout: logs.Merged}, 0
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		d, err := selectDeployed(c, nodes, files, args)
		if err != nil {
			return err
		}
		if o.Access {
			return d.printAccessLogs(logs.NewPrinter(c, nodes, o), len(args) > 0)
		}
		on, err := resolve.Select(c, nodes)
		if err != nil {
			return err
		}
		var sources []logs.Source
		var known map[string]string // the tasks that sources was built for
		p, project := logs.NewPrinter(c, nodes, o), d.project()
		p.TaskPrefixes = taskPrefixes(project)
		err = p.Run(func() (_ []logs.Source, more bool, err error) {
			if known != nil {
				if d, err = fetchDeployed(c.Context(), nodes, project); err != nil {
					return nil, false, err
				} else if len(args) > 0 {
					d = d.named(args)
				}
			}
			if more = d.mayRun(); known != nil && more && maps.Equal(known, d.taskStates()) {
				return sources, true, nil
			}
			period, err := d.findPeriod(p)
			if err != nil {
				return nil, false, err
			}
			all, err := d.findSources(c, nodes, period)
			if err != nil {
				return nil, false, err
			}
			if sources, err = selectSources(all, on, number); err != nil && known == nil && !(o.Follow && more) {
				return nil, false, err
			}
			known = d.taskStates()
			return sources, more, nil
		})
		if err != nil || o.Follow { // following has reported each failure
			return err
		}
		return p.Incomplete()
	}
	c := cli.ServiceCommand("logs [SERVICE…]", "Print the output of a project's containers", cobra.ArbitraryArgs, run)
	c.Long = `Prints the standard output and standard error of services, including containers that have crashed, and of the
latest run of jobs. --since, --until and --grep also cover recreated containers and earlier runs.
Times, and the order between the two streams, are accurate to about a second for recent output.
With --access, it prints the requests for the services from all ingress nodes instead, merged by time.
As in Docker Compose, -f after "logs" means --follow.`
	c.Example = `  muster compose logs --follow web
  muster compose logs --since 10m --grep error`
	o.AddFlags(c)
	resolve.AddSelectors(c)
	c.Flags().IntVar(&number, "index", 0, "number of the replica, from 1 (default: all)")
	o.AddAccessFlag(c)
	c.MarkFlagsMutuallyExclusive("access", "index")
	acceptShortFollow(c)
	return c
}

// printAccessLogs omits the services that log no requests, unless the user has named them.
func (d *deployed) printAccessLogs(p *logs.Printer, named bool) error {
	var ids []string
	for _, a := range d.services {
		if named || logs.HasAccessLog(a.Expose) {
			ids = append(ids, a.ID)
		}
	}
	if len(ids) == 0 {
		return errors.New("no selected service has an HTTP route with an access log")
	}
	return p.PrintAccess(ids...)
}

// mayRun reports whether any container runs or is going to.
func (d *deployed) mayRun() bool {
	return slices.ContainsFunc(d.containers(), func(c container) bool { return c.State != stateExited }) ||
		slices.ContainsFunc(d.jobs, func(j *job) bool { return len(j.ActiveRuns)+len(j.Schedules) > 0 })
}

// project returns the project's name, or "" if it is not deployed.
func (d *deployed) project() string {
	for _, one := range d.summary() {
		return one.Labels[translate.ProjectLabel]
	}
	return ""
}

// acceptShortFollow makes -f mean --follow unless a Compose file follows it.
func acceptShortFollow(c *cobra.Command) {
	run := c.RunE
	c.DisableFlagParsing = true
	c.RunE = func(c *cobra.Command, args []string) error {
		args = slices.Clone(args)
		for i, arg := range args {
			if arg == "-f" && (i == len(args)-1 || !isComposeFile(args[i+1])) {
				args[i] = "--follow"
			} else if arg == "-ft" || arg == "-tf" {
				args[i] = "--follow"
				args = append(args, "--timestamps")
			} else if lines, ok := strings.CutPrefix(arg, "-fn"); ok && !isComposeFile(arg[2:]) {
				args[i] = "-n" + lines
				args = append(args, "--follow")
			}
		}
		c.DisableFlagParsing = false
		if err := c.ParseFlags(args); err != nil {
			return c.FlagErrorFunc()(c, err)
		}
		if c.Flags().Changed("help") {
			return c.Help()
		}
		if err := c.ValidateFlagGroups(); err != nil {
			return err
		}
		return run(c, c.Flags().Args())
	}
}

func isComposeFile(arg string) bool {
	info, err := os.Stat(arg)
	return err == nil && !info.IsDir() && strings.ContainsAny(arg, "./") || arg == "-" ||
		slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(arg))
}

// printLogTail prints the end of a failed task's output.
func printLogTail(c *cobra.Command, nodes *client.Client, name, task string) {
	if task == "" {
		return
	}
	toStderr := *c
	toStderr.SetOut(c.ErrOrStderr())
	s, err := taskclient.FindOutput(c, nodes, task)
	p := logs.NewPrinter(&toStderr, nodes, logs.Options{Tail: new(15)})
	if s.Name, s.Prefix, s.Both = name, name+" | ", true; err == nil {
		err = p.Print(s)
	}
	if err == nil {
		err = p.Incomplete()
	}
	if err != nil {
		output.Notef(c, "%s: no log is available: %v", name, err)
	}
}

// redirected returns a command that has the flags of c, writes its output to w, and drops its notes.
func redirected(c *cobra.Command, w io.Writer) *cobra.Command {
	other := *c
	other.SetOut(w)
	other.SetErr(io.Discard)
	return &other
}
