package taskclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/resolve"
	"muster/isolate/starterr"
	"muster/node/client"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
)

// explainStartError shortens the error for a command that could not be started to the underlying cause. It sets the
// exit code to 127, as a shell does.
func explainStartError(err error, agent *client.Client) error {
	if status, ok := errors.AsType[*client.StatusError](err); ok {
		if _, why, ok := strings.Cut(status.Text, starterr.Err.Error()+": "); ok {
			return cli.ExitError{Err: errors.New(why), Code: 127}
		}
	}
	return cli.DescribeError(err, agent)
}

// explainStreamError explains why an agent's stream ended early. If the agent no longer responds, it reports that
// instead of err. The cause can also be the node that relays the stream.
func explainStreamError(ctx context.Context, agent *client.Client, err error) error {
	if cli.IsNodeLost(err) {
		return cli.DescribeError(err, agent)
	}
	switch why := resolve.CheckResponsive(ctx, agent); {
	case cli.HasStatus(why, http.StatusUnauthorized): // the token has expired or was revoked
		return cli.DescribeError(why, agent)
	case why != nil:
		return fmt.Errorf("its node has failed, or the one at %s that relayed the output: %w",
			agent.Address(), cli.DescribeError(why, agent))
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
		return cli.ExitError{Err: fmt.Errorf("%s was killed by %s", name, linuxSignalName(signal)), Code: 128 + signal}
	case code != 0:
		return cli.ExitError{Err: fmt.Errorf("%s %w %d", name, errExited, code), Code: code}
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

// Interrupted gives an error the exit code of a process that Ctrl-C has stopped.
func Interrupted(err error) error { return cli.ExitError{Err: err, Code: 130} }
