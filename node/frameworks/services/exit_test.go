package services

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/offers/extension/tasklabel"
)

func TestOfflineRestartsFollowTheRestartPolicy(t *testing.T) {
	for policy, want := range map[string]string{
		"": tasklabel.RestartAlways, definition.RestartOnFailure: tasklabel.RestartOnFailure, definition.RestartNever: "",
	} {
		labels := map[string]string{}
		if addOfflineLabels(labels, &definition.App{RestartPolicy: policy}); labels[tasklabel.OfflineRestart] != want {
			t.Errorf("policy %q: got the labels %v, want %q", policy, labels, want)
		}
		if (labels[tasklabel.OfflineRestartAfterReboot] == "true") != (want == "") {
			t.Errorf("policy %q: got the labels %v, want one that restarts after a reboot", policy, labels)
		}
	}
}

func TestOfflineNodeNeverRepeatsACommandThatRunsOnce(t *testing.T) {
	a := &definition.App{RestartPolicy: definition.RestartNever}
	a.UnreachableStrategy.Disabled = true
	labels := map[string]string{}
	addOfflineLabels(labels, a)
	if len(labels) > 0 {
		t.Errorf("got the labels %v, want none", labels)
	}
}
