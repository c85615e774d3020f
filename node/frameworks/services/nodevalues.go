package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// labelRetryInterval is how often nodes that lack a value are checked again. A new label does not change an agent's
// record if it equals an attribute.
const labelRetryInterval = 30 * time.Second

// forNode returns the definition with the values of an agent's node. previous is the node's instance, or nil.
func (s *state) forNode(a *definition.App, agent string, previous *Instance) (*definition.App, error) {
	if len(a.NodeLabels) == 0 {
		return a, nil
	}
	var before *definition.NodeValues
	if previous != nil && previous.Config == a.VersionInfo.LastConfigChange {
		before = previous.NodeValues
	}
	values, err := s.policy.ResolveNodeValues(a, agent, before)
	if err != nil {
		return nil, err
	}
	return a.ForNode(values), nil
}

// holdUnresolved finds the nodes that lack a value for the latest definition, and keeps them on their versions.
func (u updater) holdUnresolved(slots []*slot) {
	for _, sl := range slots {
		if i := sl.instance(); i != nil && i.Config != u.target().VersionInfo.LastConfigChange {
			if _, err := u.forNode(u.target(), sl.agent, i); err != nil {
				setKey(&u.global.unresolved, sl.agent, fmt.Sprintf("%s: %v", i.Host, err))
				u.holdVersion(i)
			}
		}
	}
}

// compareNodeValues marks the instances whose values have changed, and returns the slots in which a task could start.
// The instances of the other slots are never stopped.
func (u updater) compareNodeValues(slots []*slot) []*slot {
	slots = slices.DeleteFunc(slots, func(sl *slot) bool {
		i := sl.instance()
		switch a, err := u.forNode(u.definitionFor(sl.index), sl.agent, i); {
		case err != nil:
			setKey(&u.global.unresolved, sl.agent, fmt.Sprintf("%s: %v", u.agentTable.ByID[sl.agent].Host, err))
			return true
		case i == nil || a.NodeValues() == nil || !u.upToDate(i):
		case i.NodeValues == nil: // the instance was adopted after a recovery
			i.NodeValues = a.NodeValues()
			u.storeInstance(i)
		case !i.NodeValues.Equal(*a.NodeValues()):
			setKey(&u.global.staleValues, sl.agent, true)
			i.Backoff = instance.Backoff{}
		}
		return false
	})
	if len(u.global.unresolved) > 0 {
		u.recheck = driver.Earliest(u.recheck, u.now.Add(labelRetryInterval))
	}
	return slots
}

// describeUnresolved explains why nodes lack a value, or returns "". g may be nil.
func (g *globalState) describeUnresolved() string {
	if g == nil || len(g.unresolved) == 0 {
		return ""
	}
	first := slices.Min(slices.Collect(maps.Values(g.unresolved)))
	if len(g.unresolved) > 1 {
		return fmt.Sprintf("lacks a value on %d nodes, such as %s", len(g.unresolved), first)
	}
	return "lacks a value on " + first
}

// nodeValues returns the values of the instances that run or may restart.
func (sv *Service) nodeValues() (all []*definition.NodeValues) {
	for _, i := range sv.Instances {
		if i.NodeValues != nil && !i.Spare {
			all = append(all, i.NodeValues)
		}
	}
	return all
}
