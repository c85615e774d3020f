package services

import (
	"testing"

	"muster/node/frameworks/app"
	"muster/offers/offline"
)

func TestOfflineRestartsFollowTheRestartPolicy(t *testing.T) {
	for policy, want := range map[string]string{
		"": offline.RestartAlways, app.RestartOnFailure: offline.RestartOnFailure, app.RestartNever: "",
	} {
		labels := map[string]string{}
		if addOfflineLabels(labels, &app.App{RestartPolicy: policy}); labels[offline.RestartLabel] != want {
			t.Errorf("policy %q: got the labels %v, want %q", policy, labels, want)
		}
		if (labels[offline.RebootLabel] == "true") != (want == "") {
			t.Errorf("policy %q: got the labels %v, want one that restarts after a reboot", policy, labels)
		}
	}
}
