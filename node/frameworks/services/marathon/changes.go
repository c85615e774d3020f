package marathon

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/reach"
	"muster/node/frameworks/services"
)

// DefinitionChange holds a definition before and after a planned update. A dry run with embed=changes returns a list of
// these changes. The list is a muster extension.
type DefinitionChange struct {
	ID     string `json:"id"`
	Before any    `json:"before"` // null for a new service
	After  any    `json:"after"`  // null for a deleted service

	Reach []reach.Effect `json:"reach,omitzero"` // only for a global service; nodes have their host names

	MovedTags []string `json:"movedTags,omitempty"` // the service gets the images that were pushed under these tags

	Obstacle *placement.Obstacle `json:"obstacle,omitempty"` // why the present nodes cannot run After

	// With the parameter format=yaml, these fields hold Before and After as YAML without default values.
	BeforeText string `json:"beforeText,omitempty"`
	AfterText  string `json:"afterText,omitempty"`
}

// changesOf returns the definitions that an update would change, with all defaults filled in.
func changesOf(s *services.Scheduler, now time.Time, u services.Update) ([]DefinitionChange, error) {
	planned, err := s.Preview(now, u)
	changes := []DefinitionChange{}
	for _, id := range slices.Sorted(maps.Keys(planned)) {
		before, after := s.App(id), planned[id]
		moved := s.MovedTags(after)
		if len(moved) > 0 && before.VersionInfo.LastConfigChange == after.VersionInfo.LastConfigChange {
			moved = nil // no instance restarts
		}
		if before != after && (before == nil || after == nil || !before.Equal(after) || len(moved) > 0) {
			changes = append(changes, DefinitionChange{
				ID: id, Before: unversioned(before), After: unversioned(after), Reach: reachOf(s, id, before, after),
				MovedTags: moved, Obstacle: s.PlannedObstacle(after),
			})
		}
	}
	return changes, err
}

// reachOf returns the effects of a new definition on the nodes, or nil if neither definition is global.
func reachOf(s *services.Scheduler, id string, before, after *definition.App) []reach.Effect {
	if (before == nil || !before.IsGlobal()) && (after == nil || !after.IsGlobal()) {
		return nil
	}
	var nodes []reach.Node
	s.VisitNodes(func(agent *placement.Node, labels map[string]string) {
		nodes = append(nodes, reach.Node{Name: agent.Host, Labels: labels, Agent: agent})
	})
	return reach.Compare(reach.Fleet{Nodes: nodes, Services: services.Change{id: before}},
		reach.Fleet{Nodes: nodes, Services: services.Change{id: after}})
}

// unversioned returns a definition as a user would write it, without version fields.
func unversioned(a *definition.App) any {
	if a == nil {
		return nil
	}
	plain := *a
	plain.Version, plain.VersionInfo = "", definition.VersionInfo{}
	if a.CountIsManaged() && a.Pod == nil {
		return managedApp{App: &plain}
	}
	if a.Pod != nil {
		return plain.PodForm()
	}
	return &plain
}

// managedApp encodes an app without its number of instances, which the scheduler sets.
type managedApp struct {
	*definition.App
	Instances *int `json:"instances,omitempty"` // always nil
}
