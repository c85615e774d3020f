package kubernetes

import (
	"slices"

	"muster/offers/mesos"
)

func (s *Scheduler) outdated(n *node) bool {
	return n.Image != s.cluster.NodeImage || s.needsRestartForMirrors(n)
}

// continueUpgrade replaces outdated nodes one at a time. The next node is drained only after a node with the new image
// has become ready, so an image that does not work costs one node.
func (s *Scheduler) continueUpgrade() {
	if old := s.upgrading; old != nil {
		if !s.replaceNode(old) {
			return
		}
		s.upgrading = nil
		s.driver.Write(upgradeKey+old.Name, nil)
	}
	if c := s.cluster; c.Image != "" && c.NodeImage != c.Image {
		return // a node that is replaced before the control plane would be replaced again afterwards
	}
	for _, n := range sorted(s.nodes) {
		if !s.outdated(n) || n.Stopping || n.state == mesos.TaskState_TASK_UNREACHABLE {
			continue
		}
		if s.upgrading == nil || s.empty(n) && !s.empty(s.upgrading) {
			s.upgrading = n
		}
	}
	if s.upgrading != nil {
		s.driver.Write(upgradeKey+s.upgrading.Name, s.upgrading)
	}
}

// replaceNode starts the successor of a drained node, and reports whether the upgrade can move on.
func (s *Scheduler) replaceNode(old *node) (done bool) {
	upgraded := func(n *node) bool { return n != nil && !s.outdated(n) && n.running() && !n.readyAt.IsZero() }
	switch current := s.nodes[old.Name]; {
	case !s.outdated(old) || old.state == mesos.TaskState_TASK_UNREACHABLE || upgraded(current):
		return true
	case current != nil && current.Stopped: // it restarts with the new image
	case current == old:
		return false
	case current != nil && s.outdated(current): // the definition has changed again
		return true
	}
	if !s.lasted("replacing", old.ID, startTimeout) {
		s.startNodeOn(old.Agent, old.Name)
		return false
	}
	// The agent may be full or gone, so any node will do as proof that the image works.
	nodes := slices.DeleteFunc(sorted(s.nodes), func(n *node) bool { return n.Stopped })
	if slices.ContainsFunc(nodes, upgraded) || !slices.ContainsFunc(nodes, s.outdated) {
		return true
	}
	if !slices.ContainsFunc(nodes, func(n *node) bool { return !s.outdated(n) }) {
		s.startNodes(1)
	}
	return false
}
