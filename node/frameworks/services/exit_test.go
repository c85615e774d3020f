package services

import (
	"testing"

	"muster/node/frameworks/app"
	"muster/offers/tasklabel"
)

func TestOfflineRestartsFollowTheRestartPolicy(t *testing.T) {
	for policy, want := range map[string]string{
		"": tasklabel.RestartAlways, app.RestartOnFailure: tasklabel.RestartOnFailure, app.RestartNever: "",
	} {
		labels := map[string]string{}
		if addOfflineLabels(labels, &app.App{RestartPolicy: policy}); labels[tasklabel.OfflineRestart] != want {
			t.Errorf("policy %q: got the labels %v, want %q", policy, labels, want)
		}
		if (labels[tasklabel.OfflineRestartAfterReboot] == "true") != (want == "") {
			t.Errorf("policy %q: got the labels %v, want one that restarts after a reboot", policy, labels)
		}
	}
}
