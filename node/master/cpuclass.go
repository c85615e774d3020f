package master

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/link"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

type agentSender = link.Sender[*protocol.MasterToAgent]

// cpuClassSender sets CpuClasses in the launches of batch work, because an agent of 0.7.0 otherwise ignores the label.
type cpuClassSender struct{ agentSender }

func (s cpuClassSender) Send(m *protocol.MasterToAgent) error {
	if hasBatchLabel(m.GetRunTask()) {
		m = proto.CloneOf(m)
		m.GetRunTask().CpuClasses = new(true)
	}
	return s.agentSender.Send(m)
}

func hasBatchLabel(run *protocol.RunTask) bool {
	return tasklabel.IsBatch(run.GetExecutor().GetLabels()) || slices.ContainsFunc(run.GetTasks(), func(t *mesos.TaskInfo) bool {
		return tasklabel.IsBatch(t.GetLabels()) || tasklabel.IsBatch(t.GetExecutor().GetLabels())
	})
}
