package placement

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

// launchedCPUClass returns the label that the agent reads when it starts an instance.
func launchedCPUClass(t *testing.T, a *definition.App) string {
	t.Helper()
	operations, err := tryLaunch(a, &Instance{ID: "i", Task: "t", Members: []string{"m"}, Executor: "e"})
	if err != nil {
		t.Fatal(err)
	}
	op := operations[len(operations)-1]

	var labels *mesos.Labels
	switch {
	case a.Pod != nil:
		labels = op.GetLaunchGroup().GetExecutor().GetLabels()
	case a.HasCustomExecutor():
		labels = op.GetLaunch().GetTaskInfos()[0].GetExecutor().GetLabels()
	default:
		labels = op.GetLaunch().GetTaskInfos()[0].GetLabels()
	}
	return tasklabel.Value(labels, tasklabel.CPUClass)
}

func TestOnlyTheFieldSelectsTheCPUClass(t *testing.T) {
	for kind, fields := range map[string]string{
		"command":         `"cmd":"x"`,
		"custom executor": `"cmd":"x","executor":"/opt/executor"`,
		"pod":             `"containers":[{"name":"c","resources":{"cpus":1,"mem":32},"exec":{"command":{"shell":"x"}}}]`,
	} {
		a, err := acceptDefinition([]byte(`{"id":"/a","cpuClass":"batch",`+fields+`}`), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := launchedCPUClass(t, a); got != tasklabel.BatchClass {
			t.Errorf("%s: got the class %q, want batch", kind, got)
		}

		a.CPUClass = ""
		a.Labels = map[string]string{tasklabel.CPUClass: tasklabel.BatchClass} // as an earlier release may have stored
		if got := launchedCPUClass(t, a); got != "" {
			t.Errorf("%s without the field: got the class %q, want none", kind, got)
		}
	}
}
