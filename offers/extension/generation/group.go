package generation

import (
	"errors"
	"path"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// GroupLabel is the task label that lists the group volumes that must already exist on the task's node. The names are
// relative to the group, and are separated by newlines.
const GroupLabel = "MUSTER_USED_GROUP_VOLUMES"

// ExpectsGroupVolume reports whether a task's GroupLabel has a name.
func ExpectsGroupVolume(t *mesos.TaskInfo, name string) bool { return labelLists(t, GroupLabel, name) }

// CopiesLabel is the task label that lists the group volumes of which the task's node has confirmed a copy, in the form
// of GroupLabel. Unlike that, it applies to readers and jobs too, and accepts a copy to which no task has written yet.
const CopiesLabel = "MUSTER_GROUP_VOLUME_COPIES"

// ExpectsCopy reports whether a task's CopiesLabel has the volume that contains a path.
func ExpectsCopy(t *mesos.TaskInfo, dir string) bool {
	name, _ := SplitGroupPath(dir)
	return labelLists(t, CopiesLabel, name)
}

func labelLists(t *mesos.TaskInfo, key, name string) bool {
	return slices.ContainsFunc(t.GetLabels().GetLabels(), func(l *mesos.Label) bool {
		return l.GetKey() == key && slices.Contains(strings.Split(l.GetValue(), "\n"), name)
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

// GroupVolumeError means that a node lacks the data of a group volume.
type GroupVolumeError struct {
	Name string // the volume's path, including its group
	Err  error
}

func (e *GroupVolumeError) Error() string {
	return "group volume " + e.Name + " is unavailable: " + e.Err.Error()
}
func (e *GroupVolumeError) Unwrap() error { return e.Err }

// Status labels for a failure for which Mesos has no reason code.
const (
	failureCodeLabel       = "failure_code"
	failureSubjectLabel    = "failure_subject"
	groupVolumeUnavailable = "GROUP_VOLUME_UNAVAILABLE"
)

// FailureLabels returns the labels for the status of a task that err has kept from starting.
func FailureLabels(err error) []*mesos.Label {
	e, ok := errors.AsType[*GroupVolumeError](err)
	if !ok {
		return nil
	}
	return []*mesos.Label{
		{Key: new(failureCodeLabel), Value: new(groupVolumeUnavailable)}, {Key: new(failureSubjectLabel), Value: &e.Name},
	}
}

// UnavailableGroupVolume returns the name in a status that has the FailureLabels of a GroupVolumeError, or "".
func UnavailableGroupVolume(s *mesos.TaskStatus) string {
	values := map[string]string{}
	for _, l := range s.GetLabels().GetLabels() {
		values[l.GetKey()] = l.GetValue()
	}
	if values[failureCodeLabel] != groupVolumeUnavailable {
		return ""
	}
	return values[failureSubjectLabel]
}
