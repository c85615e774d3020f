package marathon

import (
	"encoding/json"
	"slices"

	"muster/offers/extension/composelabel"
)

// FileAgents returns the sorted IDs of the agents that store the files of a Compose service's containers, including
// stopped ones. It returns nil for a global service, whose containers never move.
func (v *App) FileAgents() (agents []string) {
	if v.IsGlobal() {
		return nil
	}
	var stopped struct{ Agents []string }
	if v.Instances == 0 && v.Labels[composelabel.Stopped] != "true" &&
		json.Unmarshal([]byte(v.Labels[composelabel.Suspended]), &stopped) == nil {
		agents = stopped.Agents
	}
	for _, e := range v.Exited {
		if e.KeepsFiles {
			agents = append(agents, e.Agent)
		}
	}
	if v.Tasks != nil {
		for _, t := range *v.Tasks {
			if t.KeepsFiles {
				agents = append(agents, t.SlaveID)
			}
		}
	}
	slices.Sort(agents)
	return slices.Compact(agents)
}
