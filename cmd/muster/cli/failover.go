package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
)

const (
	maxTransferAttempts = 4
	transferPause       = 500 * time.Millisecond // between two attempts
)

// LearnAddresses makes a connected command request the cluster's other addresses, so that Failover has a choice. Await
// and Transfer do that by themselves.
func LearnAddresses(ctx context.Context) {
	if conn := connectionOf(ctx); conn != nil {
		conn.waiting.Store(true)
	}
}

// IsNodeLost reports whether a request was aborted because the machine of the connected node has stopped responding.
func IsNodeLost(err error) bool {
	unresponsive, ok := errors.AsType[*client.UnresponsiveError](err)
	return ok && !unresponsive.Reachable
}

// Failover switches to another node if err means that the connected one is lost. It reports whether the command now
// uses another node, at which the caller may repeat its request.
func Failover(ctx context.Context, err error) bool {
	conn := connectionOf(ctx)
	unresponsive, ok := errors.AsType[*client.UnresponsiveError](err)
	if conn == nil || !ok {
		return false
	}
	node := conn.cluster.Current()
	if !strings.HasPrefix(node.Address()+"/", unresponsive.Address+"/") { // it has been replaced already
		return true
	}
	_, err = conn.cluster.Replace(ctx, node)
	return err == nil
}

// receiverKey is the context key of the *client.Client that gets the requests for receiverRoutes.
type receiverKey struct{}

// Transfer runs an operation that may be repeated from its start, and repeats it if a node or the leader fails. Within
// one attempt, all requests that concern their receiver go to the same node.
func Transfer(ctx context.Context, attempt func(ctx context.Context) error) error {
	conn := connectionOf(ctx)
	if conn == nil {
		return attempt(ctx)
	}
	LearnAddresses(ctx)
	attempts := 0
	var notice sync.Once
	return (&Wait{Interval: transferPause}).loop(ctx, func() (done bool, err error) {
		node := conn.cluster.Current()
		attempts++
		err = attempt(context.WithValue(ctx, receiverKey{}, node))
		if !IsOutage(err) || ctx.Err() != nil || !conn.established.Load() || attempts == maxTransferAttempts {
			return true, err
		}

		status, rejected := errors.AsType[*client.StatusError](err)
		switch {
		case !rejected && (errors.Is(err, client.ErrFrozen) || client.Untaken(err)):
			_, replaceErr := conn.cluster.Replace(ctx, node)
			return replaceErr != nil, err
		case rejected && lacksLeader(status.Text): // the node has already waited for an election
			return !conn.switchToLeader(ctx, node), err
		case rejected && reportsNoLeader(ctx, node) && conn.switchToLeader(ctx, node):
			return false, err
		}

		// The node may be healthy, and may have a part of the data. If it has failed, the next attempt shows that.
		notice.Do(func() {
			reason := "the leader has changed or a connection was lost"
			if rejected {
				reason = DescribeError(status, node).Error()
			}
			output.Notef(conn.cmd, "muster: %s; retrying", reason)
		})
		return false, err
	})
}

func reportsNoLeader(ctx context.Context, node *client.Client) bool {
	var view apitypes.NodesView
	return node.GetJSON(ctx, nodesPath, &view) == nil && view.Leader == ""
}

// describeUnresponsive returns the message for a request that was aborted. It wraps nothing, so it is not an outage.
func describeUnresponsive(e *client.UnresponsiveError) error {
	if e.Reachable {
		return fmt.Errorf("the node at %s accepts connections but has not responded for %v; the request may still "+
			"take effect. Run `muster doctor` on that machine, or choose another node with --api", e.Address, e.Silence)
	}
	return fmt.Errorf("the node at %s has not responded for %v: its machine is off, or the network is down. "+
		"The command may have had a partial effect. Run it again, if necessary with another node in --api",
		e.Address, e.Silence)
}
