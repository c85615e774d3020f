package services

import (
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/definition"
)

// maxGroupPath is the maximum length of a group ID in the tree, which also limits the tree's depth. Valid IDs are
// shorter, but a stored service may have an ID of any length.
const maxGroupPath = 255

// Parent returns the ID of the group that contains a service or group. The parent of "/" is "/". For a very long ID,
// Parent returns the deepest ancestor whose ID has at most maxGroupPath bytes.
func Parent(id string) string {
	at := strings.LastIndex(id[:min(len(id), maxGroupPath+1)], "/")
	if at <= 0 {
		return "/"
	}
	return id[:at]
}

// Within reports whether id is equal to the given group or service ID, or is nested under it.
func Within(id, group string) bool {
	rest, ok := strings.CutPrefix(id, group)
	return ok && (group == "/" || rest == "" || rest[0] == '/')
}

// idTree maps each group to the IDs directly below it. The zero value is an empty tree.
type idTree struct{ children map[string]map[string]bool }

// add inserts an ID and its ancestors.
func (t *idTree) add(id string) {
	if t.children == nil {
		t.children = map[string]map[string]bool{}
	}
	for ; id != "/" && !t.children[Parent(id)][id]; id = Parent(id) {
		if t.children[Parent(id)] == nil {
			t.children[Parent(id)] = map[string]bool{}
		}
		t.children[Parent(id)][id] = true
	}
}

// prune removes an ID from the tree. It then removes the ID's ancestors, stopping at the first ancestor that still has
// children or is in use.
func (t *idTree) prune(id string, inUse func(id string) bool) {
	for ; id != "/" && t.children[id] == nil && !inUse(id); id = Parent(id) {
		delete(t.children[Parent(id)], id)
		if len(t.children[Parent(id)]) == 0 {
			delete(t.children, Parent(id))
		}
	}
}

// below returns all IDs below a group, sorted.
func (t *idTree) below(group string) []string {
	ids := slices.Collect(maps.Keys(t.children[group]))
	for i := 0; i < len(ids); i++ {
		ids = slices.AppendSeq(ids, maps.Keys(t.children[ids[i]]))
	}
	slices.Sort(ids)
	return ids
}

// addedBy returns the tree of the services that a change creates.
func (ns *namespace) addedBy(c Change) (added idTree) {
	for id, next := range c {
		if next != nil && ns.App(id) == nil {
			added.add(id)
		}
	}
	return added
}

// define sets the definition of a service. A nil definition deletes the service's definition.
func (ns *namespace) define(sv *Service, a *definition.App) {
	ns.servicePorts.replace(sv.id, sv.App, a)
	ns.addresses.replace(sv.id, sv.App, a)
	ns.notifyWatches(sv.id)
	sv.App = a
	ns.replicaSets.update(sv)
	ns.indexID(sv.id)
}

// indexID updates the tree after a service or group was created or deleted.
func (ns *namespace) indexID(id string) {
	inUse := func(id string) bool {
		_, stored := ns.groups[id]
		return stored || ns.App(id) != nil
	}
	if inUse(id) {
		ns.tree.add(id)
	} else {
		ns.tree.prune(id, inUse)
	}
}
