package master

import (
	"testing"
	"testing/synctest"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestLaunchesOfBatchWorkEnableCPUClasses(t *testing.T) {
	batch := &mesos.Labels{Labels: []*mesos.Label{{Key: new(tasklabel.CPUClass), Value: new(tasklabel.BatchClass)}}}
	launches := map[string]*protocol.RunTask{
		"command task":    {Tasks: []*mesos.TaskInfo{{Labels: batch}}},
		"custom executor": {Tasks: []*mesos.TaskInfo{{Executor: &mesos.ExecutorInfo{Labels: batch}}}},
		"task group":      {Tasks: []*mesos.TaskInfo{{}}, Executor: &mesos.ExecutorInfo{Labels: batch}},
	}
	synctest.Test(t, func(t *testing.T) {
		for name, run := range launches {
			agent := &agentPeer{}
			down := cpuClassSender{agent}
			must(t, down.Send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_RunTask{RunTask: run}}))
			if !agent.take()[0].GetRunTask().GetCpuClasses() {
				t.Errorf("%s: CpuClasses is not set", name)
			}
		}
	})
}
