package protocol

import (
	"slices"

	"muster/offers/mesos"
)

// UnallocatedLabel is the label that the leader adds to a revocable task that does not fit its agent's oversubscribed
// resources, and so runs on unallocated ones. The agent stores it with the task, so later leaders see it too.
const UnallocatedLabel = "muster.idle-guarantee"

// UsesUnallocated reports whether a task's labels include UnallocatedLabel.
func UsesUnallocated(labels *mesos.Labels) bool {
	return slices.ContainsFunc(labels.GetLabels(), func(l *mesos.Label) bool { return l.GetKey() == UnallocatedLabel })
}
