package master

import (
	"testing"
	"testing/synctest"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestBatchLabelAppliesOnlyInAFormatWithCPUClasses(t *testing.T) {
	batch := &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}}}
	launches := map[string]*protocol.RunTask{
		"command task":    {Tasks: []*mesos.TaskInfo{{Labels: batch}}},
		"custom executor": {Tasks: []*mesos.TaskInfo{{Executor: &mesos.ExecutorInfo{Labels: batch}}}},
		"task group":      {Tasks: []*mesos.TaskInfo{{}}, Executor: &mesos.ExecutorInfo{Labels: batch}},
	}
	synctest.Test(t, func(t *testing.T) {
		for name, run := range launches {
			for _, enabled := range []bool{true, false} {
				agent := &agentPeer{}
				down := withCPUClasses(agent, func() bool { return enabled })
				must(t, down.Send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}}))
				if got := agent.take()[0].GetRunTask().GetCpuClasses(); got != enabled {
					t.Errorf("%s: CpuClasses = %v, want %v", name, got, enabled)
				}
			}
		}
	})
}
