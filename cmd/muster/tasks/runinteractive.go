package tasks

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/taskclient"
	"muster/isolate/session"
	"muster/offers/mesos"
)

// This file implements `muster run -i` and `-t`. As in `muster compose run`, the task only keeps a container open, and
// the command runs in it as a session. No output is lost before the client connects, and the node kills the command if
// the client disconnects.

// finalStatusTimeout limits the wait for the status update that explains why a session has failed.
const finalStatusTimeout = 2 * time.Second

// killedExitCode stands for SIGKILL. A session's status does not show whether the OOM killer has sent it.
const killedExitCode = 128 + 9

func (o runOptions) isInteractive() bool { return o.stdin || o.terminal }

// checkInteractive rejects the options that conflict with -i and -t.
func (o runOptions) checkInteractive(c *cobra.Command) error {
	switch {
	case !o.isInteractive():
		return nil
	case o.detach:
		return errors.New("-i and -t cannot be combined with --detach")
	case o.instances != 1:
		return fmt.Errorf("-i and -t require a single task, got --instances %d", o.instances)
	case output.WantsJSON(c):
		return errors.New("-i and -t cannot be combined with -o json")
	case o.terminal && !output.IsTerminal(os.Stdin):
		return errors.New("-t requires standard input to be a terminal")
	}
	return nil
}

// sessionContainer returns a container of the image that leaves its command to a session.
func (o runOptions) sessionContainer() *mesos.ContainerInfo {
	c := &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{
		Image:      &o.image,
		Parameters: []*mesos.Parameter{{Key: new("init"), Value: new(session.InitMode)}},
	}}
	c.Docker.Network = mesos.ContainerInfo_DockerInfo_HOST.Enum()
	if network := o.taskNetwork(); network != hostNetwork {
		c.Docker.Network = mesos.ContainerInfo_DockerInfo_USER.Enum()
		c.NetworkInfos = []*mesos.NetworkInfo{{Name: &network}}
	}
	return c
}

// runInteractive launches the task, runs the command in it, and removes the task. It returns the command's exit status.
func (r *run) runInteractive(ctx context.Context) error {
	if r.o.image == "" { // session.InitMode needs an image
		r.command.Shell = new(true)
		r.command.Value = new("exec sleep " + strconv.Itoa(math.MaxInt32))
		r.command.Arguments = nil
	}

	// The framework outlasts an interrupt, so that the command gets its grace period.
	framework, tearDown := context.WithCancel(context.WithoutCancel(ctx))
	defer tearDown()
	r.running = make(chan *mesos.TaskStatus, 1)
	result := make(chan error, 1)
	go func() { result <- r.run(framework) }()

	var err error
	select {
	case status := <-r.running:
		err = r.runSession(ctx, status)
	case <-ctx.Done():
		tearDown()
		return <-result
	case err := <-result:
		if err == nil {
			return errors.New("the task exited before the command could start")
		}
		return err
	}

	if _, exited := errors.AsType[cli.ExitStatus](err); exited || err == nil || ctx.Err() != nil {
		tearDown()
	} else {
		defer time.AfterFunc(finalStatusTimeout, tearDown).Stop()
	}
	if failure := <-result; failure != nil && r.ended == 0 && !errors.Is(failure, errTasksKilled) {
		r.out.note("muster: warning: %v", failure)
	}
	return err
}

// runSession runs the command in the container of a running task.
func (r *run) runSession(ctx context.Context, status *mesos.TaskStatus) error {
	container, err := taskclient.ContainerOf(r.cmd, r.nodes, status)
	if err != nil {
		return err
	}

	s := taskclient.Session{
		Args: r.o.argv, Terminal: r.o.terminal, Stdout: r.cmd.OutOrStdout(), Stderr: r.cmd.ErrOrStderr(),
	}
	if r.o.stdin {
		s.Stdin = r.cmd.InOrStdin()
	}
	if r.o.shell {
		s.Args = []string{"/bin/sh", "-c", strings.Join(r.o.argv, " ")}
	} else if len(r.o.argv) == 0 {
		s.BuiltIn = session.Run
		s.Args = []string{""} // the image's command, in its working directory
	}

	err = container.RunOneOff(ctx, s)
	exit, _ := errors.AsType[cli.ExitError](err)
	if exit.Code == killedExitCode && ctx.Err() == nil {
		exit.Err = fmt.Errorf("%w; if it needs more than %g MB of memory, raise --mem", exit.Err, r.o.mem)
		return exit
	}
	return err
}
