package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/apitypes"
	"muster/node/frameworks/kubernetes"
)

func TestNodeUsageCountsEachOwnPodOnce(t *testing.T) {
	tasks := kubernetes.NodeTasks{Node: "node", Pods: map[string]string{"small": "uid", "resized": "uid"}}
	u, found := nodeUsage(tasks, "own", []apitypes.TaskUsage{
		{FrameworkID: "other", TaskID: "small", CPUs: 100}, {FrameworkID: "own", TaskID: "elsewhere", CPUs: 100},
		{FrameworkID: "own", TaskID: "node", CPUs: 1},
		{FrameworkID: "own", TaskID: "small", CPUs: 2}, {FrameworkID: "own", TaskID: "resized", CPUs: 2},
	})
	if !found || u.CPUs != 3 || len(u.Pods) != 1 || u.Pods["uid"].CPUs != 2 {
		t.Errorf("got %+v, %t", u, found)
	}
}

func TestRequestsShareAnAgentsReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		c := New(Config{AgentUsage: func(context.Context, string) (apitypes.UsageView, error) {
			calls++
			return apitypes.UsageView{}, nil
		}})
		for range 3 {
			c.usageOf(t.Context(), "agent", time.Now().Add(usageTimeout))
			time.Sleep(usageMaxAge * 2 / 3) // virtual time
		}
		if calls != 2 {
			t.Errorf("got %d calls, want 2", calls)
		}
	})
}
