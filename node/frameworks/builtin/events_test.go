package builtin

import (
	"slices"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

func TestFailedDeploymentNamesNoServiceOfAnotherTeam(t *testing.T) {
	d := &services.Deployment{Previous: map[string]*definition.App{"/bank/db": nil, "/bank/web": nil, "/shop/web": nil}}
	var got []string
	e := services.Event{Type: "deployment_failed", Deployment: d, Message: "/bank/db: crashed"}
	for _, r := range deploymentReports(e) {
		got = append(got, r.Message)
	}
	want := []string{
		"deployment failed: crashed", "deployment failed: /bank/db: crashed",
		"deployment failed because of another service",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyUnintendedStopsAreFailures(t *testing.T) {
	for _, tc := range []struct {
		instance services.EventInstance
		want     string
	}{
		{services.EventInstance{State: "TASK_FAILED"}, "failed"},
		{services.EventInstance{State: "TASK_FAILED", Stopping: true}, ""},
		{services.EventInstance{State: "TASK_KILLED"}, ""},
		{services.EventInstance{State: "TASK_KILLED", Healthy: new(false)}, "failed its health checks"},
		{services.EventInstance{State: "TASK_UNREACHABLE"}, "became unreachable"},
		{services.EventInstance{State: "TASK_RUNNING"}, ""},
	} {
		if got := instanceFailure(services.Event{Type: "status_update_event", Instance: &tc.instance}); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.instance.State, got, tc.want)
		}
	}
}
