package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/serviceclient"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos/master"
)

func leaveCommand() *cobra.Command {
	var drain bool
	c := cli.LocalCommand("leave", "Remove this node from its cluster gracefully", func(c *cobra.Command, nodes *client.Client) error {
		var view apitypes.NodesView
		if err := nodes.GetJSON(c.Context(), nodesPath, &view); err != nil {
			return err
		}
		self := resolve.Self(view)
		if drain && isLastVoter(view, self) {
			return fmt.Errorf("%s was not drained and cannot leave, because no other member that may vote is responding: "+
				"start or add one first; to delete the cluster, stop its daemons and run `muster node purge`", self.Name)
		}
		if err := approveLeaving(c, nodes, self, drain); err != nil {
			return err
		}
		if drain {
			var err error
			if drain, err = drainSelf(c, nodes, self); err != nil {
				return err
			}
		}
		if err := requestLeave(c, nodes, drain); err != nil && drain {
			return fmt.Errorf("%w; the node is still drained: run `muster node reactivate %s` to put it back in service", err, self.Name)
		} else if err != nil {
			return err
		}
		output.Notef(c, "%s is leaving the quorum …", self.Identifiers())
		if err := waitLeft(c, nodes); err != nil {
			return err
		}
		return output.Result(c, map[string]string{"left": string(self.Peer), "name": self.Name},
			"%s has left the cluster, and its daemon has exited. It needs a token to join again.", self.Name)
	})
	c.Long = `Makes this node, or the node that --api selects, leave the cluster. If the node is a voter, it first
hands over that role. Its membership is then removed, and its daemon exits. A context from
"muster login" never selects another machine.

The node must have no running tasks. Use --drain to stop them first. If it has volumes, a script
must pass --yes.

The command warns if an absent node could no longer find the cluster, if clients would lose the API,
or if sites would lose their last relay.`
	c.Example = `  muster node leave --drain`
	c.Flags().BoolVar(&drain, "drain", false, "drain the node first")
	c.Flag("api").Usage = "API address of the node that leaves (default $MUSTER_API, or the node on this machine)"
	return cli.MarkDestructive(c)
}

// isLastVoter reports whether the node would refuse to leave after a drain. If it does not lead, either another voter
// does, or the drain fails before it stops anything.
func isLastVoter(view apitypes.NodesView, self apitypes.NodeView) bool {
	return view.Leader == self.Peer && !slices.ContainsFunc(view.Nodes, func(n apitypes.NodeView) bool {
		return !n.Self && n.Alive && n.Fault == "" && !slices.Contains([]string{"worker", "gateway", "leaving"}, n.Role)
	})
}

func approveLeaving(c *cobra.Command, nodes *client.Client, self apitypes.NodeView, drain bool) error {
	isOtherMachine, err := warnAboutOtherMachine(c, self)
	if err != nil {
		return err
	}
	mayLoseData := warnAboutLeavingVolumes(c, nodes)
	warnAboutRemoval(c, nodes, string(self.Peer))

	// A script that retires machines does not read the warning, and may erase the disk next.
	if mayLoseData && !cli.IsInteractive(c) && !cli.IsConfirmed(c) && !cli.IsDryRun(c) {
		return fmt.Errorf("%s has not left, because it may have the only current copy of a volume: "+
			"move the volumes, or add --yes to leave their data behind", self.Name)
	}

	approve := cli.Approve
	if isOtherMachine || mayLoseData {
		approve = cli.ApproveAfterWarning
	}
	return approve(c, func() (effects []string, _ error) {
		if drain && self.AgentID != "" {
			effects = drainEffects(c, nodes, resolve.Target{ID: self.AgentID, Node: self.Name})
		}
		return append(effects, fmt.Sprintf("permanently remove %s from the cluster, and stop its daemon", self.Name)), nil
	})
}

// warnAboutOtherMachine guards against a forgotten $MUSTER_API, and against a local port that leads to another machine.
func warnAboutOtherMachine(c *cobra.Command, self apitypes.NodeView) (warned bool, _ error) {
	here, err := os.Hostname()
	if err != nil || c.Flags().Changed("api") || strings.EqualFold(here, cmp.Or(self.Hostname, self.Name)) {
		return false, err
	}
	output.Notef(c, "warning: this removes node %s, but this machine is named %s", self.Name, here)
	return true, nil
}

// requestLeave asks the node to leave. After a drain it retries, because the leader sees the tasks as terminated
// slightly before the node has removed them.
func requestLeave(c *cobra.Command, nodes *client.Client, drained bool) error {
	return cli.Retry(c.Context(), resolve.ReconnectTimeout, func() (bool, error) {
		err := nodes.SendJSON(c.Context(), http.MethodPost, "/muster/v1/leave", nil, nil)
		return drained && cli.HasStatus(err, http.StatusBadRequest), err
	})
}

// drainSelf stops the tasks of the node that is about to leave. It does not mark the agent as gone, because the node
// would then register a new agent and receive new tasks. Leaving removes the agent anyway.
//
// A node without a registered agent, such as a gateway, is not drained. If such a node still runs tasks, it rejects the
// request to leave.
func drainSelf(c *cobra.Command, nodes *client.Client, self apitypes.NodeView) (drained bool, err error) {
	if self.AgentID == "" {
		output.Notef(c, "skipping the drain because node %s has no agent", self.Name)
		return false, nil
	}
	t, err := resolve.Agent(c.Context(), nodes, self.AgentID)
	if err != nil {
		output.Notef(c, "not drained: %v", err)
		return false, nil
	}
	serviceclient.WarnAboutFilesOn(c, nodes, t.ID)
	if err := requestDrain(c, nodes, &master.Call_DrainAgent{AgentId: t.AgentID()}); err != nil {
		return false, err
	}
	_, err = waitDrained(c, nodes, t, false)
	return err == nil, err
}

// waitLeft waits until the node has left the cluster and stopped responding. It returns an error if the node reports
// that it cannot leave.
func waitLeft(c *cobra.Command, nodes *client.Client) error {
	wait := cli.Wait{Interval: 300 * time.Millisecond}
	var last error
	if wait.Await(c.Context(), func() (bool, error) {
		last = requestLeave(c, nodes, false) // repeating the request only returns the status
		return errors.Is(last, client.ErrDisconnected) || cli.HasStatus(last, http.StatusBadRequest), nil
	}) != nil || c.Context().Err() != nil {
		return errors.New("interrupted: the node is still leaving")
	}
	if errors.Is(last, client.ErrDisconnected) && !errors.Is(last, client.ErrFrozen) {
		return nil
	}
	return last
}
