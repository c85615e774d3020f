package instances

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

type execFlags struct {
	all, input, terminal bool
	container            string
	parallel             int
	timeout              time.Duration
}

// execTarget is a selected instance, or a selected node that has none, with the command's result.
type execTarget struct {
	Node   string `json:"node"`
	Task   string `json:"task,omitempty"`
	Stdout string `json:"stdout"`
	Stderr string `json:"stderr"`
	Error  string `json:"error,omitempty"`

	agent, label string
}

// execFunc runs the command for one target, with the input and output in session.
type execFunc func(t *execTarget, session taskclient.Session) error

func execCommand() *cobra.Command {
	var f execFlags
	c := cli.ServiceCommand("exec SERVICE -- CMD [ARG…]", "Run a command in a service's instances", f.validate, f.run)
	c.Long = `Runs CMD in each instance on the selected nodes, and prefixes each line with the node's name. It exits with 1 if
CMD fails anywhere, or if a selected node is offline. A service with several instances needs a selector or --all.

With a single instance, or one --node that has one, the output and the exit code are those of CMD.`
	c.Example = `  muster service exec retail/till --in-pool shops -- df -h /data
  muster service exec retail/till --node shop1 -it -- sh`
	resolve.AddSelectors(c)
	cli.AddAllNodesFlag(c, &f.all)
	flags := c.Flags()
	flags.BoolVarP(&f.input, "stdin", "i", false, "forward standard input to CMD")
	flags.BoolVarP(&f.terminal, "tty", "t", false, "allocate a terminal for CMD")
	flags.StringVar(&f.container, "container", "", "`NAME` of the container in a pod")
	flags.IntVar(&f.parallel, "parallel", 16, "maximum number of concurrent commands")
	flags.DurationVar(&f.timeout, "timeout", 0, "kill each command after this time (default: never)")
	return c
}

func (f *execFlags) validate(c *cobra.Command, args []string) error {
	switch {
	case c.ArgsLenAtDash() != 1 || len(args) < 2:
		return fmt.Errorf("expecting a SERVICE, then -- and a command: see `%s --help`", c.CommandPath())
	case f.all && !resolve.Selectors(c).IsZero():
		return errors.New("--all cannot be combined with a selector")
	case f.parallel < 1:
		return fmt.Errorf("--parallel is %d: use 1 or more", f.parallel)
	case f.timeout < 0:
		return fmt.Errorf("--timeout is %s: use a positive duration", f.timeout)
	}
	return nil
}

func (f *execFlags) run(c *cobra.Command, nodes *client.Client, args []string) error {
	s, err := selectNodes(c, nodes, args[0])
	if err != nil {
		return err
	}
	targets, err := f.listTargets(s)
	asJSON, interactive := output.WantsJSON(c), f.input || f.terminal
	switch err := cmp.Or(s.check(c), err); {
	case err != nil:
		return err
	case len(targets) == 0:
		return fmt.Errorf("%s has no instances: `muster service show %[1]s` shows why", s.app.ID)
	case len(targets) > 1 && !s.Filtered && !f.all:
		return fmt.Errorf("%s has %d instances: use a selector such as --node, or --all", s.app.ID, len(targets))
	case interactive && (len(targets) > 1 || asJSON):
		return fmt.Errorf("--stdin and --tty need plain output and a single instance; %d selected", len(targets))
	}
	exec, err := f.prepare(c, nodes, s, args[1:])
	if err != nil {
		return err
	}
	if len(targets) == 1 && !asJSON && (interactive || resolve.Selectors(c).NamesOneNode() || !s.Filtered && !f.all) {
		session := taskclient.Session{Terminal: f.terminal, Stdout: c.OutOrStdout(), Stderr: c.ErrOrStderr()}
		if f.input {
			session.Stdin = c.InOrStdin()
		}
		return exec(targets[0], session)
	}
	return f.runOnAll(c, targets, exec, asJSON)
}

func (f *execFlags) listTargets(s selection) (targets []*execTarget, err error) {
	hasInstance := map[string]bool{}
	for _, t := range s.tasks() {
		task, err := f.chooseTask(t)
		if err != nil {
			return nil, err
		}
		t.Host, hasInstance[t.SlaveID] = s.NodeName(t.SlaveID, t.Host), true
		targets = append(targets, &execTarget{Node: t.Host, Task: task, agent: t.SlaveID, label: label(t)})
	}
	for _, r := range s.Rows {
		if !hasInstance[r.Agent] {
			targets = append(targets, &execTarget{Node: r.Name, agent: r.Agent, label: r.Name})
		}
	}
	slices.SortStableFunc(targets, func(a, b *execTarget) int { return cmp.Compare(a.label, b.label) })
	return targets, nil
}

// chooseTask returns the ID of an instance's task, or that of the chosen container of a pod.
func (f *execFlags) chooseTask(t marathon.Task) (string, error) {
	var names []string
	for _, c := range t.Containers {
		if names = append(names, c.Name); c.Name == f.container || f.container == "" && len(t.Containers) == 1 {
			return c.Task, nil
		}
	}
	switch {
	case len(names) > 0:
		return "", fmt.Errorf("the service is a pod: use --container with one of %s", strings.Join(names, ", "))
	case f.container != "":
		return "", errors.New("--container applies only to pods")
	}
	return t.ID, nil
}

func (f *execFlags) prepare(c *cobra.Command, nodes *client.Client, s selection, argv []string) (execFunc, error) {
	var info struct{ FrameworkID string }
	if err := nodes.GetJSON(c.Context(), "/v2/info", &info); err != nil {
		return nil, err
	}
	find, err := taskclient.ContainerFinder(c, nodes, info.FrameworkID)
	return func(t *execTarget, session taskclient.Session) error {
		if s.IsOffline(t.agent) {
			return errOffline
		}
		container, err := find(t.Task)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), cmp.Or(f.timeout, math.MaxInt64))
		defer cancel()
		session.Args = argv
		if err = container.Run(ctx, session); err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("%s timed out after %s", argv[0], f.timeout)
		}
		return err
	}, err
}

// runOnAll runs the command for each target. A failure does not stop the others, but an interrupt does.
func (f *execFlags) runOnAll(c *cobra.Command, targets []*execTarget, exec execFunc, asJSON bool) error {
	var shared output.SharedOutput
	var g errgroup.Group
	g.SetLimit(f.parallel)
	for _, t := range targets {
		g.Go(func() error {
			var err error
			switch {
			case c.Context().Err() != nil:
				err = errors.New("interrupted before the command was started")
			case asJSON:
				var stdout, stderr strings.Builder
				err = exec(t, taskclient.Session{Stdout: &stdout, Stderr: &stderr})
				t.Stdout, t.Stderr = stdout.String(), stderr.String()
			default:
				stdout := &output.LogWriter{To: c.OutOrStdout(), Shared: &shared, Prefix: t.label + "  "}
				stderr := &output.LogWriter{To: c.ErrOrStderr(), Shared: &shared, Prefix: t.label + "  "}
				err = cmp.Or(exec(t, taskclient.Session{Stdout: stdout, Stderr: stderr}), stdout.Flush(), stderr.Flush())
			}
			if err != nil {
				t.Error = err.Error()
			}
			return nil
		})
	}
	_ = g.Wait() // the errors are in the targets
	failed := slices.DeleteFunc(slices.Clone(targets), func(t *execTarget) bool { return t.Error == "" })
	err := output.Show(c, targets, func(*output.Printer) {
		for _, t := range failed {
			output.Notef(c, "muster: %s: %s", t.label, t.Error)
		}
	})
	if err == nil && len(failed) > 0 {
		return fmt.Errorf("the command failed or did not run in %d of %s", len(failed), output.Count(len(targets), "instance"))
	}
	return err
}
