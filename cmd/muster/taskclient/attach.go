package taskclient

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

// Attachment holds the options of `muster task attach`.
type Attachment struct {
	Task            string // as the user has named it
	Input, Terminal bool
	Keys            []byte // the sequence that detaches
}

// Run streams a container's output until it exits or the user detaches, and returns its exit status as an error.
func (a Attachment) Run(c *cobra.Command, to Container) error {
	agent, id := to.agent, to.id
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
	if a.Terminal {
		_, restore, err := makeRawTerminal()
		if err != nil {
			return err
		}
		defer restore()
	}
	if a.Input {
		if err := a.newInput(c, cancel, agent, id).start(ctx); err != nil {
			return a.explainError(err, agent)
		}
	}
	err = out.Copy(c.OutOrStdout(), c.ErrOrStderr())
	switch why := context.Cause(ctx); {
	case errors.Is(why, errDetached), c.Context().Err() != nil:
		output.Fprintf(c.ErrOrStderr(), "\r\nmuster: detached from %s, which is still running\r\n", a.Task)
		return nil
	case why != nil:
		return a.explainError(why, agent)
	case err != nil:
		return fmt.Errorf("failed to read the output of task %s: %w", a.Task, explainStreamError(c.Context(), agent, err))
	}
	return <-ended
}

// newInput returns the forwarder that sends local input to the task. The forwarder calls cancel when the user types the
// detach keys, if another client is already attached to the task's input, or if the connected node is lost.
func (a Attachment) newInput(c *cobra.Command, cancel context.CancelCauseFunc, agent *client.Client, id *mesos.ContainerID) inputForwarder {
	f := inputForwarder{agent: agent, id: id, from: c.InOrStdin(), terminal: a.Terminal, size: a.Terminal}
	if a.Terminal && len(a.Keys) > 0 {
		f.from = &detacher{from: os.Stdin, keys: a.Keys, detach: func() { cancel(errDetached) }}
	}
	f.onClose = func(err error) {
		if cli.HasStatus(err, http.StatusConflict) || cli.IsNodeLost(err) {
			cancel(err)
		}
	}
	return f
}

// explainError adds advice to an error from attaching to the task.
func (a Attachment) explainError(err error, agent *client.Client) error {
	if cli.HasStatus(err, http.StatusBadRequest) {
		return fmt.Errorf("task %s: %w (use `muster task logs -f` to follow its output, or `muster task exec` to run a command in it)", a.Task, err)
	}
	return cli.DescribeError(err, agent)
}

// waitExit waits for the task's container to exit and returns its exit status as an error.
func (a Attachment) waitExit(ctx context.Context, agent *client.Client, id *mesos.ContainerID) error {
	r, err := agent.Agent(ctx, &agentv1.Call{
		Type: agentv1.Call_WAIT_CONTAINER.Enum(), WaitContainer: &agentv1.Call_WaitContainer{ContainerId: id},
	})
	if err != nil {
		return fmt.Errorf("failed to get the exit status of task %s: %w", a.Task, err)
	}
	w := r.GetWaitContainer()
	return exitStatusError(w.ExitStatus, w.GetMessage(), "task "+a.Task)
}
