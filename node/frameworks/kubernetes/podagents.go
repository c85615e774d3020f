package kubernetes

// PodAgents returns the agent of each bound pod by the pod's UID, or nil while the watches are down. It omits mirror
// pods, because any node can create one with the labels of any Service.
func (s *Scheduler) PodAgents() map[string]string {
	if !s.synced() {
		return nil
	}
	return s.podAgents()
}

func (s *Scheduler) podAgents() map[string]string {
	agents := map[string]string{}
	for name, n := range s.nodes {
		for _, p := range s.podsByNode[name] {
			if p.Annotations.Mirror == nil && !n.Stopped {
				agents[p.uid] = n.Agent
			}
		}
	}
	return agents
}
