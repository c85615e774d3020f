package tasks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// attachment holds the options of `muster task attach`.
type attachment struct {
	task            string
	input, terminal bool
	keys            []byte
}

func attachCommand() *cobra.Command {
	var a attachment
	var f finder
	var keys string
	c := &cobra.Command{
		Use: "attach [-i] [-t] TASK", Short: "Attach to the terminal of a running task", Args: cli.ExactlyOneArg("TASK"),
		Long: `Streams a task's output from now until the task exits, and exits with the task's exit code. With -i,
also forwards standard input to the task. The task must have been launched with a terminal (tty_info
in its ContainerInfo).

To detach and leave the task running, press Ctrl-C. With -it, press the --detach-keys sequence
instead.`,
		Example: `  muster task attach -it shell.5c0878e6`,
		PreRunE: func(*cobra.Command, []string) (err error) {
			if a.keys, err = parseKeys(keys); err == nil && a.terminal && !a.input {
				return errors.New("-t requires -i")
			}
			return err
		},
	}
	c.Flags().BoolVarP(&a.input, "stdin", "i", false, "forward standard input to the task")
	c.Flags().BoolVarP(&a.terminal, "tty", "t", false, "forward all keys and the terminal size to the task (requires -i)")
	c.Flags().StringVar(&keys, "detach-keys", "ctrl-p,ctrl-q", "key sequence that detaches when -t is set; \"\" disables it")
	f.addFrameworkFlag(c)
	return f.command(c, func(args []string) error {
		agent, id, err := f.container(args[0])
		if a.task = args[0]; err != nil {
			return cli.DescribeError(err, f.nodes)
		}
		return a.run(f.cmd, agent, id)
	})
}

func (a attachment) run(c *cobra.Command, agent *client.Client, id *mesos.ContainerID) error {
	ctx, cancel := context.WithCancelCause(c.Context())
	defer cancel(nil)
	// Start waiting for the exit status before attaching, because it is no longer available once the container has
	// exited.
	ended := make(chan error, 1)
	go func() { ended <- a.waitExit(ctx, agent, id) }()
	out, err := agent.AttachOutput(ctx, id)
	if err != nil {
		return a.explainError(err, agent)
	}
	defer out.Close()
	if a.terminal {
		_, restore, err := makeRawTerminal()
		if err != nil {
			return err
		}
		defer restore()
	}
	if a.input {
		if err := a.newInput(c, cancel, agent, id).start(ctx); err != nil {
			return a.explainError(err, agent)
		}
	}
	err = out.Copy(c.OutOrStdout(), c.ErrOrStderr())
	switch why := context.Cause(ctx); {
	case errors.Is(why, errDetached), c.Context().Err() != nil:
		output.Fprintf(c.ErrOrStderr(), "\r\nmuster: detached from %s, which is still running\r\n", a.task)
		return nil
	case why != nil:
		return a.explainError(why, agent)
	case err != nil:
		return fmt.Errorf("failed to read the output of task %s: %w", a.task, explainStreamError(c.Context(), agent, err))
	}
	return <-ended
}

// newInput returns the forwarder that sends local input to the task. The forwarder calls cancel when the user types the
// detach keys, or if another client is already attached to the task's input.
func (a attachment) newInput(c *cobra.Command, cancel context.CancelCauseFunc, agent *client.Client, id *mesos.ContainerID) inputForwarder {
	f := inputForwarder{agent: agent, id: id, from: c.InOrStdin(), terminal: a.terminal, size: a.terminal}
	if a.terminal && len(a.keys) > 0 {
		f.from = &detacher{from: os.Stdin, keys: a.keys, detach: func() { cancel(errDetached) }}
	}
	f.onClose = func(err error) {
		if cli.HasStatus(err, http.StatusConflict) {
			cancel(err)
		}
	}
	return f
}

// explainError adds advice to an error from attaching to the task.
func (a attachment) explainError(err error, agent *client.Client) error {
	if cli.HasStatus(err, http.StatusBadRequest) {
		return fmt.Errorf("task %s: %w (use `muster task logs -f` to follow its output, or `muster task exec` to run a command in it)", a.task, err)
	}
	return cli.DescribeError(err, agent)
}

// waitExit waits for the task's container to exit and returns its exit status as an error.
func (a attachment) waitExit(ctx context.Context, agent *client.Client, id *mesos.ContainerID) error {
	r, err := agent.Agent(ctx, &agentv1.Call{
		Type: agentv1.Call_WAIT_CONTAINER.Enum(), WaitContainer: &agentv1.Call_WaitContainer{ContainerId: id},
	})
	if err != nil {
		return fmt.Errorf("failed to get the exit status of task %s: %w", a.task, err)
	}
	w := r.GetWaitContainer()
	return exitStatusError(w.ExitStatus, w.GetMessage(), "task "+a.task)
}
