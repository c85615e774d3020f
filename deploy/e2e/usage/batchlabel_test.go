package usage

import (
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

func TestFrameworkSelectsBatchClassWithALabel(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	e2e.Subscribe(t, d, client.Protobuf, nil).RunTask("labeled", "exec sleep 1000", func(info *mesos.TaskInfo) {
		label := &mesos.Label{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}
		info.Labels = &mesos.Labels{Labels: []*mesos.Label{label}}
	})
	if !awaitUsage(t, d, "labeled").Batch {
		t.Error("the task does not have the class batch")
	}
}
