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

// withCPUClasses returns a link that sets CpuClasses in the launches of batch work while enabled, which may be nil,
// returns true.
func withCPUClasses(down agentSender, enabled func() bool) agentSender {
	if enabled == nil {
		return down
	}
	return cpuClassSender{down, enabled}
}

type cpuClassSender struct {
	agentSender
	enabled func() bool
}

func (s cpuClassSender) Send(m *protocol.MasterToAgent) error {
	if hasBatchLabel(m.GetRunTask()) && s.enabled() {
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
