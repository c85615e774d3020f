package verdict

import (
	"muster/isolate"
	"muster/node/agent/spec"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Executor describes an executor that has exited.
type Executor struct {
	Framework *mesos.FrameworkInfo
	Resources resource.Set // resources of the executor's container
	Ran       bool         // the task's container was started
	LostAgent bool         // the executor may have exited because it lost its connection to the daemon
}

// TaskVerdict returns the verdict for the tasks that terminate with the executor.
// Mesos: src/slave/slave.cpp, Slave::sendExecutorTerminatedStatusUpdate.
func (e Executor) TaskVerdict(exit isolate.Exit) Verdict {
	v := ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED, "Executor terminated")
	clean := exit.Code == 0 && exit.Signal == 0
	switch {
	case exit.OOM && !clean:
		v.Reason = mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY.Enum()
		v.Limitation = e.Resources.Named("mem").Unallocate().Proto()
		v.Message = "Executor and its tasks exceeded their memory limit: " + spec.DescribeExit(exit)
	case !e.Ran && exit.Lost:
		v.Reason = mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED.Enum()
		v.Message = "Failed to launch container: " + exit.Message
	case e.LostAgent: // Mesos: src/master/master.cpp, Master::disconnect
		v = ByAgent(GoneState(e.Framework), mesos.TaskStatus_REASON_AGENT_DISCONNECTED,
			"Executor exited while the agent's daemon was down, because its framework does not use checkpointing")
	case exit.Lost || exit.Message != "":
		v.Message += ": " + exit.Message
	default:
		v.Message += ": " + spec.DescribeExit(exit)
	}
	return v
}

// WaitStatus encodes an exit as a wait(2) status. It returns -1 if the exit status is lost.
func WaitStatus(exit isolate.Exit) int32 {
	if exit.Lost {
		return -1
	}
	if exit.Signal != 0 {
		return int32(exit.Signal & 0x7f)
	}
	return int32(exit.Code&0xff) << 8
}
