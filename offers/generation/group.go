package generation

import (
	"path"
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

// ComposeDir is the directory of a group in which each subdirectory is a volume of a Compose project.
const ComposeDir = "compose"

// SplitGroupPath splits a path in a group's directory into the name of a group volume and the path inside that volume.
func SplitGroupPath(p string) (name, inside string) {
	if name, inside, _ = strings.Cut(p, "/"); name == ComposeDir {
		name, inside, _ = strings.Cut(inside, "/")
		name = path.Join(ComposeDir, name)
	}
	return name, inside
}

// ReportsMissingGroupVolume reports whether a task's status message says that its node lacks the data of a group volume.
// The status has no reason code for that.
func ReportsMissingGroupVolume(message string) bool {
	_, rest, _ := strings.Cut(message, "group volume ")
	return strings.Contains(rest, " is unavailable: ")
}
