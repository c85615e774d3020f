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

// NodeTasks identifies the tasks whose usage is that of a node and its pods.
type NodeTasks struct {
	Agent string
	Node  string            // the ID of the node's task and executor
	Pods  map[string]string // pod UIDs by task ID; a resized pod can have several tasks, which have the same usage
}

// TasksOf returns the tasks of those of the named nodes that run, by name.
func (s *Scheduler) TasksOf(nodes []string) map[string]NodeTasks {
	all := map[string]NodeTasks{}
	for _, name := range nodes {
		if n := s.nodes[name]; n != nil && n.running() {
			all[name] = NodeTasks{Agent: n.Agent, Node: n.ID, Pods: map[string]string{}}
			for _, p := range s.podsByNode[name] {
				for _, t := range p.tasks() {
					all[name].Pods[t.ID] = p.uid
				}
			}
		}
	}
	return all
}
