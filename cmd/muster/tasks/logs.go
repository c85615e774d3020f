package tasks

import (
	"fmt"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/logs"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/offers/mesos"
)

func logsCommand() *cobra.Command {
	var f taskclient.Finder
	var o logs.Options
	c := &cobra.Command{
		Use: "logs TASK", Short: "Print the output of a task", Args: cli.ExactlyOneArg("TASK"),
		Example: `  muster task logs web.5c0878e6
  muster task logs --follow --stderr web.5c0878e6`,
		Long: `Prints a task's standard output, starting with the oldest rotated file that its agent still has. The
output of a finished task is available until its sandbox is deleted. After that, or if its node is
lost, the cluster still has the end of a failed task's output; see "muster task failures".

TASK is a task ID, a unique ID suffix, a unique task name, or a service with one instance.`,
	}
	o.AddFlags(c)
	f.AddFrameworkFlag(c)
	return f.Bind(c, func(args []string) error { return cli.DescribeError(printLog(&f, o, args[0]), f.Nodes) })
}

// printLog prints a task's output. With Follow, it keeps printing until the task terminates.
func printLog(f *taskclient.Finder, o logs.Options, text string) error {
	t, s, err := f.Output(text)
	if err != nil {
		return err
	}
	taskclient.NoteKubernetesPod(f.Cmd, t)
	p, first := logs.NewPrinter(f.Cmd, f.Nodes, o), true
	p.TaskPrefixes = []string{s.Task}
	err = p.Run(func() ([]logs.Source, bool, error) {
		if !first {
			t = f.Refresh(t)
			s.Done = t.GetState().Terminal()
		}
		if o.Follow && !s.Done && (first || t.GetState() == mesos.TaskState_TASK_UNREACHABLE) {
			_, s.Err = resolve.AgentClient(f.Cmd, f.Nodes, s.Agent)
			s.Done = s.Err != nil // a task on a lost node may never terminate
		}
		first = false
		return []logs.Source{s}, !s.Done, nil
	})
	if err != nil || f.Cmd.Context().Err() != nil {
		return err
	}
	if err := p.Failures()[s.Task]; err != nil || p.HasOutput() || t.GetState() == mesos.TaskState_TASK_FINISHED {
		return err
	}
	output.Notef(f.Cmd, "%s", describeEmptyLog(t, o.Stream()))
	return nil
}

// describeEmptyLog returns a note with the state of a task whose log is empty.
func describeEmptyLog(t *mesos.Task, name string) string {
	text := fmt.Sprintf("%s is empty; the task is %s", name, taskState(t))
	if why := statusMessage(t); why != "" {
		text += ": " + why
	}
	if name == "stdout" {
		text += " (try --stderr)"
	}
	return text
}
