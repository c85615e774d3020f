package builtin

import (
	"slices"
	"testing"
	"time"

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
		instance services.Instance
		want     string
	}{
		{services.Instance{State: "TASK_FAILED"}, "failed"},
		{services.Instance{State: "TASK_FAILED", Killed: time.Now()}, ""},
		{services.Instance{State: "TASK_KILLED"}, ""},
		{services.Instance{State: "TASK_KILLED", Healthy: new(false)}, "failed its health checks"},
		{services.Instance{State: "TASK_UNREACHABLE"}, "became unreachable"},
		{services.Instance{State: "TASK_RUNNING"}, ""},
	} {
		if got := instanceFailure(services.Event{Type: "status_update_event", Instance: &tc.instance}); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.instance.State, got, tc.want)
		}
	}
}
