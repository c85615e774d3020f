package generation

import (
	"slices"
	"strings"

	"muster/offers/mesos"
)

// GroupLabel is the task label that lists the group volumes that must already exist on the task's node. The names are
// relative to the group, and are separated by newlines.
const GroupLabel = "MUSTER_USED_GROUP_VOLUMES"

// ExpectsGroupVolume reports whether a task's GroupLabel has a name.
func ExpectsGroupVolume(t *mesos.TaskInfo, name string) bool {
	return slices.ContainsFunc(t.GetLabels().GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == GroupLabel && slices.Contains(strings.Split(l.GetValue(), "\n"), name)
	})
}
