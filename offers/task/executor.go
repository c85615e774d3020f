package task

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Executor is an executor that a framework specified. The implicit executor of a command task is not tracked.
type Executor struct {
	Info      *mesos.ExecutorInfo // includes the framework ID
	Resources resource.Set
	Share     string // as in Task
	Started   bool   // a task of the executor has left TASK_STAGING, or the agent listed the executor when registering
}
