package verdict

import (
	"fmt"

	"muster/isolate"
	"muster/node/agent/spec"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// FromExit returns the terminal status for a task that exited without being killed by the agent. nested is true if the
// task ran in a pod. An out-of-memory kill counts as a failure only if the command did not exit cleanly, because a
// shell can outlive a child that the kernel killed. Mesos: src/launcher/executor.cpp, CommandExecutor::reaped.
func FromExit(f *mesos.FrameworkInfo, task *mesos.TaskInfo, nested bool, exit isolate.Exit) Verdict {
	clean := exit.Code == 0 && exit.Signal == 0
	switch {
	case exit.Lost:
		return ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_EXECUTOR_TERMINATED,
			"Exit status of the command is lost: "+exit.Message)
	case exit.OOM && !clean:
		return outOfMemory(f, task, nested, exit)
	case exit.Message != "":
		return ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LAUNCH_FAILED,
			"Failed to launch container: "+exit.Message)
	case clean:
		return Verdict{State: mesos.TaskState_TASK_FINISHED, Source: mesos.TaskStatus_SOURCE_EXECUTOR, Message: spec.DescribeExit(exit)}
	}
	return Verdict{State: mesos.TaskState_TASK_FAILED, Source: mesos.TaskStatus_SOURCE_EXECUTOR, Message: spec.DescribeExit(exit)}
}

func outOfMemory(f *mesos.FrameworkInfo, task *mesos.TaskInfo, nested bool, exit isolate.Exit) Verdict {
	v := ByAgent(mesos.TaskState_TASK_FAILED, mesos.TaskStatus_REASON_CONTAINER_LIMITATION_MEMORY, "")
	all, err := resource.FromProto(task.GetResources())
	if err == nil {
		v.Limitation = all.Named("mem").Unallocate().Proto()
	}
	limit := float64(all.Scalar("mem")) / resource.Milli
	if l, ok := task.GetLimits()["mem"]; ok {
		limit = l.GetValue()
	}
	whose := fmt.Sprintf("%g MB", limit)
	if nested && spec.SharesLimits(task.GetContainer()) {
		whose = "its pod" // any of the pod's tasks may have used the memory
	}
	v.Message = fmt.Sprintf("Memory limit of %s exceeded, %s", whose, spec.DescribeExit(exit))
	if !nested && !isolate.ReachedMemoryLimit(exit.PeakMem, limit) {
		if !all.Revocable().Empty() {
			return Preempted(f, "the node ran out of memory")
		}
		v.Message = "The node or its cgroups_root ran out of memory, " + spec.DescribeExit(exit)
	}
	if exit.PeakMem > 0 {
		v.Message += fmt.Sprintf("; peak usage was %d MB", exit.PeakMem>>20)
	}
	return v
}
