package validate

import (
	"cmp"
	"fmt"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// validateCPUClassLabel checks that the labels select at most one CPU class, and that it exists.
func validateCPUClassLabel(labels *mesos.Labels) error {
	found := false
	for _, l := range labels.GetLabels() {
		if l.GetKey() != tasklabel.CPUClass {
			continue
		}
		if found {
			return fmt.Errorf("label %s is set more than once", tasklabel.CPUClass)
		}
		if v := l.GetValue(); v != tasklabel.ServiceClass && v != tasklabel.BatchClass {
			return fmt.Errorf("label %s: got %.40q, expected service or batch", tasklabel.CPUClass, v)
		}
		found = true
	}
	return nil
}

// validateTaskCPUClass validates a task's label. A task with an executor runs in the executor's class, so the agent
// would ignore a label that names another class.
func validateTaskCPUClass(t *mesos.TaskInfo) error {
	if err := validateCPUClassLabel(t.GetLabels()); err != nil {
		return err
	}
	class := tasklabel.Value(t.GetLabels(), tasklabel.CPUClass)
	if class == "" || t.GetExecutor() == nil {
		return nil
	}
	executorClass := cmp.Or(tasklabel.Value(t.GetExecutor().GetLabels(), tasklabel.CPUClass), tasklabel.ServiceClass)
	if class != executorClass {
		return fmt.Errorf("label %s: got %q, but the task runs in its executor's class %.40q: set the label on the executor",
			tasklabel.CPUClass, class, executorClass)
	}
	return nil
}
