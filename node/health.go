package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/node/fleet/trial"
	"muster/p2p/directory"
)

// watchHealth reports the node's health during a trial.
func (n *Node) watchHealth(ctx context.Context) error {
	var test trial.ContainerTest
	if n.registers {
		test = n.machine.TestContainers
	}
	return n.machine.Trial.WatchHealth(ctx, n.checkHealth, test)
}

// checkHealth decides whether a daemon with a new binary or new settings works.
func (n *Node) checkHealth() trial.Health {
	h := trial.Health{Faults: n.network.LocalFaults(n.machine.Trial.OnTrial())}
	known, quorum := n.mesh.Directory(), n.quorum.Status()
	switch link := n.agent.State().Link; {
	case n.suspended != nil:
		h.NotReady = "it is suspended: " + n.describeSuspension()
	case !known.HasLiveLeader(time.Now()), known.Leader() == n.mesh.ID() && quorum.Leader == "":
		h.NotReady = trial.NoLeader
	case n.registers && !link.Registered && link.RejectReason != "":
		h.NotReady = "the leader rejected its agent: " + link.RejectReason
	case n.registers && !link.Registered: // an agent registers after it has recovered its tasks
		h.NotReady = trial.Unregistered
	}
	// A cluster's only voter always reaches the leader, even if the change has cut it off from all other nodes.
	if !slices.ContainsFunc(known.Nodes(), func(d directory.Node) bool {
		return d.Peer != n.mesh.ID() && n.mesh.ConnectionType(d.Peer) != ""
	}) {
		h.Faults["isolated"] = trial.Isolated
	}
	if missing := n.missingKernelFeatures(); len(missing) > 0 {
		h.Faults["tasks"] = "it cannot run tasks: " + strings.Join(missing, "; ")
	}
	if err := quorum.Fault; err != nil {
		h.Faults["quorum"] = "it cannot take part in the quorum: " + err.Error()
	}
	return h
}

// missingKernelFeatures leaves out the other faults of the machine, which a daemon's binary or settings do not cause.
func (n *Node) missingKernelFeatures() (missing []string) {
	if n.machine.Fitness == nil {
		return nil
	}
	report, _ := n.machine.Fitness()
	for _, f := range report.Containers {
		if !f.Privilege {
			missing = append(missing, f.Cause+": "+f.Remedy)
		}
	}
	return missing
}

// Ping returns nil if the agent and the mesh respond. It may block beyond ctx if they do not.
func (n *Node) Ping(ctx context.Context) error {
	n.mesh.Directory().Leader()
	return n.agent.Ping(ctx)
}
