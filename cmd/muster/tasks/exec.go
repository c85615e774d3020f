package tasks

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/isolate/starterr"
	"muster/node/client"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

func execCommand() *cobra.Command {
	var input, terminal bool
	var f finder
	c := &cobra.Command{
		Use: "exec [-i] [-t] TASK -- CMD [ARG…]", Short: "Run a command in the container of a task", Args: func(c *cobra.Command, args []string) error {
			if len(args) < 2 {
				return fmt.Errorf("expecting a TASK and a command: see `%s --help`", c.CommandPath())
			}
			return nil
		},
		Long: `Runs CMD in the container of a running task and exits with CMD's exit code. CMD shares the task's
files, processes, network, privileges and resource limits. It is killed when this command exits.

TASK is a task ID, a unique ID suffix, a unique task name, or a service with one instance.`,
		Example: `  muster task exec web.5c0878e6 -- ps
  muster task exec -it web.5c0878e6 -- sh`,
	}
	c.Flags().SetInterspersed(false) // flags after TASK belong to CMD
	c.Flags().BoolVarP(&input, "stdin", "i", false, "forward standard input to CMD")
	c.Flags().BoolVarP(&terminal, "tty", "t", false, "allocate a terminal for CMD")
	f.addFrameworkFlag(c)
	return f.command(c, func(args []string) error {
		agent, id, err := f.container(args[0])
		if err != nil {
			return cli.DescribeError(err, f.nodes)
		}
		argv := args[1:]
		if argv[0] == "--" && len(argv) > 1 {
			argv = argv[1:]
		}
		s := Session{Args: argv, Terminal: terminal, Stdout: f.cmd.OutOrStdout(), Stderr: f.cmd.ErrOrStderr()}
		if input {
			s.Stdin = f.cmd.InOrStdin()
		}
		return Container{agent, id}.Run(f.cmd.Context(), s)
	})
}

// container returns a client for the agent of a running task, and the task's container ID.
func (f *finder) container(id string) (*client.Client, *mesos.ContainerID, error) {
	c, nodes := f.cmd, f.nodes
	t, err := f.find(id)
	if err == nil && t.GetState() != mesos.TaskState_TASK_RUNNING {
		err = fmt.Errorf("task %s is in state %s: %s requires a running task", id, t.GetState(), c.Name())
	}
	if err != nil {
		if f.framework == "" && !f.on.Filtered {
			err = explainServiceName(c.Context(), nodes, id, err)
		}
		return nil, nil, err
	}
	noteKubernetesPod(c, t)
	container := reportedContainer(t)
	agent, err := resolve.AgentClient(c, nodes, t.GetAgentId().GetValue())
	if err == nil && container == nil {
		return nil, nil, fmt.Errorf("task %s has not reported a container ID", id)
	}
	return agent, container, err
}

// reportedContainer returns the ID of a task's container, or nil if the task has not reported one.
func reportedContainer(t *mesos.Task) *mesos.ContainerID {
	var container *mesos.ContainerID
	for _, s := range t.GetStatuses() {
		if found := s.GetContainerStatus().GetContainerId(); found != nil {
			container = found
		}
	}
	return container
}

// explainStartError shortens the error for a command that could not be started to the underlying cause. It sets the
// exit code to 127, as a shell does.
func explainStartError(err error, agent *client.Client) error {
	if status, ok := errors.AsType[*client.StatusError](err); ok {
		if _, why, ok := strings.Cut(status.Text, starterr.Err.Error()+": "); ok {
			return exitError{errors.New(why), 127}
		}
	}
	return cli.DescribeError(err, agent)
}

// explainStreamError explains why an agent's stream ended early. If the agent no longer responds, it reports that
// instead of err.
func explainStreamError(ctx context.Context, agent *client.Client, err error) error {
	if why := resolve.CheckResponsive(ctx, agent); why != nil {
		return cli.DescribeError(why, agent)
	}
	return err
}

// waitSession waits for the command to exit and returns its exit status as an error.
func waitSession(ctx context.Context, agent *client.Client, id *mesos.ContainerID, name string) error {
	r, err := agent.Agent(ctx, &agentv1.Call{
		Type: agentv1.Call_WAIT_NESTED_CONTAINER.Enum(), WaitNestedContainer: &agentv1.Call_WaitNestedContainer{ContainerId: id},
	})
	if err != nil {
		return fmt.Errorf("failed to get the exit status of %s: %w", name, err)
	}
	w := r.GetWaitNestedContainer()
	return exitStatusError(w.ExitStatus, w.GetMessage(), name)
}

// exitStatusError converts a wait status to an error, or nil for success. A nil status means that the command did not
// run, and message gives the reason.
func exitStatusError(exit *int32, message, name string) error {
	if exit == nil {
		return fmt.Errorf("%s: %s", name, message)
	}
	// The status has Linux's encoding, whichever system the CLI runs on.
	switch signal, code := int(*exit&0x7f), int(*exit>>8&0xff); {
	case signal != 0:
		return exitError{fmt.Errorf("%s was killed by %s", name, linuxSignalName(signal)), 128 + signal}
	case code != 0:
		return exitError{fmt.Errorf("%s %w %d", name, errExited, code), code}
	}
	return nil
}

func linuxSignalName(number int) string {
	names := strings.Fields(`HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP
		TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS`)
	if number > len(names) {
		return fmt.Sprint("signal ", number)
	}
	return "SIG" + names[number-1]
}

// exitError is an error that sets the exit code of the process.
type exitError struct {
	error
	code int
}

func (e exitError) Unwrap() error { return e.error }
func (e exitError) ExitCode() int { return e.code }
