package network

import (
	"maps"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/netmap"
	"muster/offers/mesos"
)

// selectorTable decides the Selectors of nodes. It evaluates a selector for an agent only when one of the two is new or
// has changed.
type selectorTable struct {
	matchers map[string]func(*placement.Node) bool // by the selector's key
	agents   map[netmap.NodeID]*selectedAgent
}

type selectedAgent struct {
	info *mesos.AgentInfo // the replicated state replaces it with each change
	node *placement.Node
	keys []string // sorted; versions of the map share it
}

func newSelectorTable() selectorTable {
	return selectorTable{matchers: map[string]func(*placement.Node) bool{}, agents: map[netmap.NodeID]*selectedAgent{}}
}

// setSelectors replaces all selectors, and returns the nodes whose keys have changed.
func (t selectorTable) setSelectors(all map[string]placement.Selector) (changed []netmap.NodeID) {
	isRemoved := func(key string) bool {
		_, found := all[key]
		return !found
	}
	before := len(t.matchers)
	maps.DeleteFunc(t.matchers, func(key string, _ func(*placement.Node) bool) bool { return isRemoved(key) })
	if len(t.matchers) == before && len(all) == before {
		return nil
	}
	added := map[string]func(*placement.Node) bool{}
	for key, s := range all {
		if t.matchers[key] == nil {
			added[key] = s.Matcher()
		}
	}
	maps.Copy(t.matchers, added)

	for id, a := range t.agents {
		keys := appendMatches(slices.DeleteFunc(slices.Clone(a.keys), isRemoved), added, a.node)
		if !slices.Equal(keys, a.keys) {
			a.keys = keys
			changed = append(changed, id)
		}
	}
	return changed
}

// setAgent records a node's agent, which may be nil.
func (t selectorTable) setAgent(id netmap.NodeID, info *mesos.AgentInfo) {
	if info == nil {
		delete(t.agents, id)
	} else if a := t.agents[id]; a == nil || a.info != info {
		node := placement.NodeOf(info)
		t.agents[id] = &selectedAgent{info: info, node: node, keys: appendMatches(nil, t.matchers, node)}
	}
}

// keysOf returns the keys of the selectors that match a node. None matches a node without an agent.
func (t selectorTable) keysOf(id netmap.NodeID) []string {
	if a := t.agents[id]; a != nil && len(a.keys) > 0 {
		return a.keys
	}
	return nil
}

func appendMatches(keys []string, matchers map[string]func(*placement.Node) bool, n *placement.Node) []string {
	for key, matches := range matchers {
		if matches(n) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
