package validate

import (
	"fmt"
	"strings"
	"testing"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/task"
)

// cpuClassLabels returns one label for each word.
func cpuClassLabels(classes string) *mesos.Labels {
	labels := &mesos.Labels{}
	for class := range strings.FieldsSeq(classes) {
		labels.Labels = append(labels.Labels, &mesos.Label{Key: new(tasklabel.CPUClass), Value: &class})
	}
	return labels
}

// validateLaunchWithClasses validates a task of the kind "command", "custom" or "group".
func validateLaunchWithClasses(t *testing.T, kind, taskClasses, executorClasses string) error {
	t.Helper()
	each, err := resource.Parse("cpus:1;mem:32;disk:1")
	if err != nil {
		t.Fatal(err)
	}
	p := LaunchContext{Framework: "f", Tasks: &task.Table{}, Available: each.Add(each)}
	command := &mesos.CommandInfo{Value: new("true")}
	w := &task.Prepared{Resources: each, Info: &mesos.TaskInfo{
		TaskId: &mesos.TaskID{Value: new("t")}, Resources: each.Proto(), Labels: cpuClassLabels(taskClasses),
	}}
	if kind == "command" {
		w.Info.Command = command
		return p.ValidateTask(w)
	}

	e := &mesos.ExecutorInfo{
		ExecutorId: &mesos.ExecutorID{Value: new("e")}, FrameworkId: &mesos.FrameworkID{Value: new("f")},
		Labels: cpuClassLabels(executorClasses),
	}
	w.Info.Executor = e
	w.Executor = each
	if kind == "custom" {
		e.Command = command
		return p.ValidateTask(w)
	}
	e.Type = mesos.ExecutorInfo_DEFAULT.Enum()
	return p.ValidateGroup(&task.Group{Executor: e, Resources: each, Tasks: []*task.Prepared{w}})
}

func TestCPUClassLabelOfCommandTaskIsValidated(t *testing.T) {
	for classes, want := range map[string]string{
		"":            "<nil>",
		"service":     "<nil>",
		"batch":       "<nil>",
		"Batch":       `muster.cpu_class: got "Batch", expected service or batch`,
		"batch batch": "muster.cpu_class is set more than once",
	} {
		if err := validateLaunchWithClasses(t, "command", classes, ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", classes, err, want)
		}
	}
}

func TestTaskMustHaveTheCPUClassOfItsExecutor(t *testing.T) {
	for _, c := range []struct{ task, executor, want string }{
		{"", "batch", "<nil>"},
		{"batch", "batch", "<nil>"},
		{"service", "", "<nil>"},
		{"batch", "", "set the label on the executor"},
		{"service", "batch", "set the label on the executor"},
		{"", "idle", `Executor is invalid: label muster.cpu_class: got "idle"`},
		{"", "batch service", "Executor is invalid: label muster.cpu_class is set more than once"},
	} {
		for _, kind := range []string{"custom", "group"} {
			if err := validateLaunchWithClasses(t, kind, c.task, c.executor); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s %+v: got %v", kind, c, err)
			}
		}
	}
}
