package protocol

import (
	"slices"

	"muster/offers/mesos"
)

// IdleGuaranteeLabel is the label that the leader adds to a revocable task that does not fit its agent's oversubscribed
// resources, and so runs on unallocated ones. The agent stores it with the task, so later leaders see it too.
const IdleGuaranteeLabel = "muster.idle-guarantee"

// UsesIdleGuarantee reports whether a task's labels include IdleGuaranteeLabel.
func UsesIdleGuarantee(labels *mesos.Labels) bool {
	return slices.ContainsFunc(labels.GetLabels(), func(l *mesos.Label) bool { return l.GetKey() == IdleGuaranteeLabel })
}
