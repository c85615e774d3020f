package acl

import (
	"strings"

	"muster/offers/mesos"
)

// ConsumerOfID returns the top-level group in the ID of a group, service or job, or of one of their tasks. Shared
// histories are divided among these, so that a team gains nothing from creating subgroups.
func ConsumerOfID(id string) string {
	id = strings.TrimPrefix(id, "/")
	if end := strings.IndexAny(id, "/._"); end >= 0 {
		return id[:end]
	}
	return id
}

// ConsumerOfFramework is like ConsumerOfID. A framework without a group counts for its principal.
func ConsumerOfFramework(f *mesos.FrameworkInfo) string {
	if group := GroupOf(f); group != "" {
		return ConsumerOfID(group)
	}
	return "/" + f.GetPrincipal() // differs from all groups
}

// ConsumerOfTask is like ConsumerOfFramework for a task. The built-in schedulers run those of all groups.
func ConsumerOfTask(f *mesos.FrameworkInfo, id string) string {
	if f.GetPrincipal() == BuiltInPrincipal && (f.GetName() == "marathon" || f.GetName() == "metronome") {
		return ConsumerOfID(id)
	}
	return ConsumerOfFramework(f)
}

// ConsumerOfExecutor is like ConsumerOfTask. The ID of a service's custom executor is that of its task, with a prefix.
func ConsumerOfExecutor(f *mesos.FrameworkInfo, id string) string {
	return ConsumerOfTask(f, strings.TrimPrefix(id, "marathon-"))
}
