package verdict

import (
	"slices"

	"muster/offers/mesos"
)

// Verdict holds the fields of a task's terminal status update.
type Verdict struct {
	State      mesos.TaskState
	Source     mesos.TaskStatus_Source
	Reason     *mesos.TaskStatus_Reason
	Message    string
	Limitation []*mesos.Resource // the resources that were exceeded
	Labels     []*mesos.Label    // added to those of the status
	Healthy    *bool             // false if the task was killed for being unhealthy
}

// ByAgent returns a verdict with SOURCE_AGENT.
func ByAgent(state mesos.TaskState, reason mesos.TaskStatus_Reason, message string) Verdict {
	return Verdict{State: state, Source: mesos.TaskStatus_SOURCE_AGENT, Reason: reason.Enum(), Message: message}
}

// MachineRestarted returns the verdict for a task that was lost in a reboot.
func MachineRestarted() Verdict {
	return ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_AGENT_RESTARTED, "The agent's machine was restarted")
}

// Preempted returns the verdict for a task that was killed to reclaim its resources.
// Mesos: src/slave/slave.cpp, Slave::_qosCorrections.
func Preempted(f *mesos.FrameworkInfo, why string) Verdict {
	return ByAgent(GoneState(f), mesos.TaskStatus_REASON_CONTAINER_PREEMPTED, "Preempted: "+why)
}

// HasCapability reports whether a framework has a capability.
func HasCapability(f *mesos.FrameworkInfo, c mesos.FrameworkInfo_Capability_Type) bool {
	return slices.ContainsFunc(f.GetCapabilities(), func(have *mesos.FrameworkInfo_Capability) bool { return have.GetType() == c })
}

// DroppedState returns the state for a task that never started and may be retried elsewhere: TASK_DROPPED, or TASK_LOST
// if the framework is not partition-aware.
func DroppedState(f *mesos.FrameworkInfo) mesos.TaskState {
	if HasCapability(f, mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
		return mesos.TaskState_TASK_DROPPED
	}
	return mesos.TaskState_TASK_LOST
}

// GoneState returns the state for a task that was killed to free its resources and will not run again: TASK_GONE, or
// TASK_LOST if the framework is not partition-aware.
func GoneState(f *mesos.FrameworkInfo) mesos.TaskState {
	if HasCapability(f, mesos.FrameworkInfo_Capability_PARTITION_AWARE) {
		return mesos.TaskState_TASK_GONE
	}
	return mesos.TaskState_TASK_LOST
}
