package logapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/api"
	"muster/node/api/logstream"
	"muster/node/feature"
	"muster/node/link"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/view"
)

func TestOnlyChangesOfVisibleSelectedTasksAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replica := link.NewReplica()
		replica.Apply(view.New().Events()...)
		watch, err := replica.Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		rules, err := acl.Parse([]byte(
			`{"view_tasks":[{"principals":{"type":"NONE"},"users":{"values":["hidden"]}}]}`))
		if err != nil {
			t.Fatal(err)
		}
		caller := feature.WithPrincipal(httptest.NewRequest("GET", "/", nil), "ann")
		visibility := api.Config{ACLs: rules}.Visibility(caller)
		filter := taskFilter{[]string{"web."}, visibility, map[string]*mesos.FrameworkInfo{}}
		var reports atomic.Int64
		go reportChanges(t.Context(), watch, filter, func(logstream.Frame) error { reports.Add(1); return nil })

		for _, step := range []struct {
			task, user string
			state      mesos.TaskState
			want       int64
		}{
			{"db.1", "root", mesos.TaskState_TASK_RUNNING, 1}, // the first report
			{"web.1", "hidden", mesos.TaskState_TASK_RUNNING, 0},
			{"web.2", "root", mesos.TaskState_TASK_RUNNING, 1},
			{"web.2", "root", mesos.TaskState_TASK_FAILED, 6}, // with its repetitions
		} {
			replica.Apply(view.TaskEvent(&mesos.Task{
				TaskId: &mesos.TaskID{Value: &step.task}, FrameworkId: &mesos.FrameworkID{Value: new("F")},
				User: &step.user, State: &step.state,
			}, nil, false))
			time.Sleep(time.Hour)
			if got := reports.Swap(0); got != step.want {
				t.Errorf("%+v: got %d reports", step, got)
			}
		}
	})
}

func TestWatchersAreLimited(t *testing.T) {
	a := New(Config{Watch: func(context.Context) (*link.Watch, func(), error) { return nil, nil, feature.ErrNoLeader }})
	r := httptest.NewRequest("GET", logstream.ChangesPath+"?prefix=web.", nil)
	for _, open := range []int64{maxWatchers - 1, maxWatchers} {
		a.watchers.Store(open)
		err := a.serveChanges(httptest.NewRecorder(), r)
		if (feature.Status(err) == http.StatusTooManyRequests) != (open == maxWatchers) || a.watchers.Load() != open {
			t.Errorf("with %d watchers: got %v, and then %d watchers", open, err, a.watchers.Load())
		}
	}
}
