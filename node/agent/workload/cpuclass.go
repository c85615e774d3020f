package workload

import "muster/offers/extension/tasklabel"

// isBatch reports whether the task is in the batch CPU class. Once its container has started, the driver knows best.
func (t *Task) isBatch() bool {
	switch {
	case t.revocable():
		return false
	case !t.Executor.IsCommandTask():
		return t.Executor.isBatch()
	case t.Container.Cgroups != nil: // a checkpoint restores only the PID
		return t.Container.Batch
	}
	return t.requestsBatch()
}

func (e *Executor) isBatch() bool {
	if e.Container.Cgroups != nil {
		return e.Container.Batch
	}
	return e.requestsBatch()
}

func (t *Task) requestsBatch() bool { return tasklabel.IsBatch(t.Info().GetLabels()) }

func (e *Executor) requestsBatch() bool { return tasklabel.IsBatch(e.Info().GetLabels()) }
