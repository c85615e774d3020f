package acl

import (
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// GroupLabel is the framework label that names the group of the user who subscribed the framework. Only the leader sets
// it, and it never changes.
const GroupLabel = "muster.group"

// GroupOf returns the group to which a framework is confined, or "".
func GroupOf(f *mesos.FrameworkInfo) string {
	for _, l := range f.GetLabels().GetLabels() {
		if l.GetKey() == GroupLabel {
			return l.GetValue()
		}
	}
	return ""
}

// CoversFramework reports whether a framework and all its tasks belong to the grant's group.
func (g Grant) CoversFramework(f *mesos.FrameworkInfo) bool { return g.CoversGroup(GroupOf(f)) }

// MayOperate reports whether a user may send an operator call to the leader, which then checks the call's objects.
// Killing a single task counts as TEARDOWN.
func (g Grant) MayOperate(call master.Call_Type) bool {
	return g.Role != Viewer && (g.Group == "" || call == master.Call_TEARDOWN)
}
