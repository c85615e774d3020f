package apitypes

// PoolsPath lists a Pool for each node pool that has nodes, join tokens or waiting tasks.
const PoolsPath = "/muster/v1/pools"

// Pool has the facts for deciding whether to add machines to a node pool, or to remove some.
type Pool struct {
	Name         string             `json:"name"`
	WaitingTasks int                `json:"waiting_tasks"` // of services and jobs; a task counts in each pool that it selects
	Waiting      map[string]float64 `json:"waiting"`       // their cpus, gpus, and mem and disk in MiB
	Nodes        []PoolNode         `json:"nodes"`
}

// PoolNode is a member that may run tasks.
type PoolNode struct {
	Name        string  `json:"name"`
	State       string  `json:"state"`
	IdleSeconds float64 `json:"idle_seconds"`
	Temporary   bool    `json:"temporary"`
}

// The states of a PoolNode.
const (
	NodeBusy = "busy"
	NodeIdle = "idle" // it has no volumes, and no tasks except those of global services
	NodeDown = "down" // its agent is not connected to the leader
)

// Count returns the number of nodes in a state.
func (p Pool) Count(state string) (count int) {
	for _, n := range p.Nodes {
		if n.State == state {
			count++
		}
	}
	return count
}
