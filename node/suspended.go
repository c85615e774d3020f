package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"

	"muster/node/agent"
	"muster/node/agent/checkpoint"
	"muster/node/datadir"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/peers"
	"muster/offers/lib/shorten"
)

// A node is suspended if it cannot open its state. It stays in the mesh and the quorum, and serves its APIs. For its
// tasks, volumes, images and network rules, it is as if the daemon were stopped. Only a restart ends the suspension.

// openAgent creates the agent, and suspends the node if the disk prevents that.
func (n *Node) openAgent() (err error) {
	cfg := n.agentConfig()
	toLeader := &link.HeartbeatFilter{Next: n.agents.Send, ReportAgentAlive: n.mesh.ReportAgentAlive}
	if n.suspended = n.machine.Suspended; n.suspended == nil {
		n.agent, err = agent.New(cfg, n.machine.Driver, n.monitor, toLeader, n.log)
		if !errors.Is(err, checkpoint.ErrCorrupt) && !errors.Is(err, syscall.EIO) && !errors.Is(err, syscall.EROFS) {
			return err
		}
		n.suspended = err
	}
	n.log.Error("the node is suspended, and neither starts nor stops tasks; run muster node repair", "err", n.suspended)
	cfg.Suspended = true
	n.agent, err = agent.New(cfg, n.machine.Driver, n.monitor, toLeader, n.log)
	return err
}

// describeSuspension returns the value of peers.SuspendedLabel.
func (n *Node) describeSuspension() string {
	text := strings.ReplaceAll(n.suspended.Error(), n.cfg.Dir+"/", "")
	return shorten.Text(text, peers.MaxLabelLength)
}

// repair rebuilds the damaged records of a suspended node, and describes what it has done.
func (n *Node) repair(ctx context.Context) (steps []string, err error) {
	if n.suspended == nil {
		return nil, feature.Errorf(http.StatusConflict, "node %s is not suspended, and needs no repair", n.cfg.Name)
	}
	if errors.Is(n.suspended, checkpoint.ErrCorrupt) {
		volumes, err := n.agent.RebuildJournal(ctx)
		if err != nil {
			return nil, err
		}
		steps = append(steps, fmt.Sprintf("Stopped the node's tasks and rebuilt its journal. Volumes found: %d.", volumes))
	}
	lost, err := datadir.AcceptLosses(n.cfg.Dir)
	for _, name := range lost {
		steps = append(steps, fmt.Sprintf("The node continues without %s, which is kept as %[1]s.damaged.", name))
	}
	return steps, err
}
