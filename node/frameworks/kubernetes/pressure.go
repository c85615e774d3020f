package kubernetes

import (
	"fmt"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

// hasCondition reports whether the kubelet of a running node has set a condition.
func (s *Scheduler) hasCondition(n *node, condition string) bool {
	o := s.nodeObjects[n.Name]
	return n.running() && o != nil && object.FindCondition(o.Status.Conditions, condition).Status == "True"
}

// measureVolumes requests the usage of the volumes on nodes that are low on disk space. The kubelet does not measure
// them, and evicting pods does not shrink them.
func (s *Scheduler) measureVolumes() {
	for _, v := range sorted(s.volumes) {
		if n := s.nodes[v.Node]; n == nil || !s.hasCondition(n, "DiskPressure") {
			v.usedBytes = 0
		} else if s.attempt("measure volumes", n.ID) {
			s.sendMessage(n, protocol.Message{MeasureVolumes: true})
		}
	}
}

// recordVolumeUsage accepts a node's measurements of its own volumes.
func (s *Scheduler) recordVolumeUsage(n *node, usage map[string]int64) {
	for name, used := range usage {
		if v := s.volumes[name]; v != nil && v.Agent == n.Agent {
			v.usedBytes = used
		}
	}
}

// pressureProblems reports the nodes whose kubelet evicts pods, and the volumes that have contributed to that.
func (s *Scheduler) pressureProblems() (problems []string) {
	for _, n := range sorted(s.nodes) {
		for _, condition := range []string{"DiskPressure", "MemoryPressure", "PIDPressure"} {
			if s.hasCondition(n, condition) {
				problems = append(problems, fmt.Sprintf(
					"node %s has %s, so Kubernetes evicts its pods: see `kubectl describe node %[1]s`", n.Name, condition))
			}
		}
	}
	for _, v := range sorted(s.volumes) {
		if c, n := s.claimOf(v), s.nodes[v.Node]; c != nil && n != nil && v.usedBytes>>20 > claimAmount(c)[disk]/mib {
			problems = append(problems, fmt.Sprintf("claim %s uses %d MiB on node %s, but has a size of %d MiB: "+
				"delete files with `muster task exec %s -- rm %s/FILE`",
				v.Claim, v.usedBytes>>20, n.Name, claimAmount(c)[disk]/mib, n.ID, protocol.VolumePath(v.Name)))
		}
	}
	return problems
}
