package placement

import (
	"reflect"
	"slices"

	"muster/offers/registry"
)

// ObstacleFinder compares waiting tasks with the agents in the replicated state. It needs no offers, so its results are
// the same on a busy cluster and under a new leader. The zero value is ready to use.
type ObstacleFinder struct {
	agents     []*registry.Agent // immutable, so that equal pointers mean equal agents
	machines   []Machine         // of the agents that are not gone
	positions  map[*registry.Agent]int
	generation int // changes with agents
}

// ObstacleCache holds the last result for one workload, because commands poll for it. The zero value is empty.
type ObstacleCache struct {
	generation int
	waiting    Waiting
	obstacle   *Obstacle
	absent     string
}

// AbsentNodes describes the suitable nodes of the last Find if none of them is in service. Otherwise it returns "".
func (c *ObstacleCache) AbsentNodes() string { return c.absent }

// Find returns the NodeObstacle of waiting tasks, or nil. Offline and drained nodes count, because they may return.
func (f *ObstacleFinder) Find(p Policy, w Waiting, cache *ObstacleCache) *Obstacle {
	f.refresh(p.Agents())
	if cache.generation != f.generation || !reflect.DeepEqual(cache.waiting, w) {
		*cache = ObstacleCache{f.generation, w, NodeObstacle(w, f.machines), f.absentNodes(w)}
	}
	if cache.obstacle == nil {
		return nil
	}

	found := *cache.obstacle
	found.AwaitsNodes = p.MayGetNodes(w.App)
	if found.AwaitsNodes {
		found.Remedy = "wait for the autoscaler of its pool; if that adds no node, " + found.Remedy
	}
	return &found
}

func (f *ObstacleFinder) absentNodes(w Waiting) string {
	request := idleRequest(w)
	var absent []Refusal
	for a, at := range f.positions {
		m := f.machines[at]
		if _, why := m.obstacle(request, w.Images); why != "" {
			continue
		}
		if a.GetStatus() == registry.Agent_ADMITTED && !a.GetDeactivated() {
			return ""
		}
		absent = append(absent, Refusal{Host: m.node.Host, Text: outOfService})
	}
	return ListRefusals(absent, nil)
}

// refresh parses the agents that have changed.
func (f *ObstacleFinder) refresh(agents []*registry.Agent) {
	if slices.Equal(agents, f.agents) {
		return
	}

	next := ObstacleFinder{agents: agents, positions: map[*registry.Agent]int{}, generation: f.generation + 1}
	for _, a := range agents {
		if a.GetStatus() == registry.Agent_GONE {
			continue
		}
		next.positions[a] = len(next.machines)
		if at, known := f.positions[a]; known {
			next.machines = append(next.machines, f.machines[at])
		} else {
			next.machines = append(next.machines, MachineOf(a.GetInfo()))
		}
	}
	*f = next
}
