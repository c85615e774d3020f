package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"muster/node/api/taskfilter"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

func TestNodeSelectsTasks(t *testing.T) {
	const instance = "shop_web.instance-0a1b2c3d-0000-0000-0000-000000000000._app.1"
	w := newWorld(t).populate()
	services := frameworkFact("F2")
	services.FrameworkInfo.Name = new("marathon")
	services.FrameworkInfo.Principal = new(acl.BuiltInPrincipal)
	w.views.Apply(view.FrameworkEvent(services),
		view.TaskEvent(taskFact("F2", instance, mesos.TaskState_TASK_RUNNING, 1), nil, false))

	for query, want := range map[string]string{
		"completed=true":                 "t1 t2 " + instance + " t0;",
		"completed=false":                "t1 t2 " + instance + ";1",
		"completed=false&framework=F2":   instance + ";0",
		"completed=false&id_suffix=t0":   ";1",
		"agent=S1&framework=F1":          "t1 t2 t0;",
		"agent=S9":                       ";",
		"service=/shop/web&job=shop.web": instance + ";",
		"service=/shop":                  ";",
		"id_part=0a1b&name_suffix=n-t0":  instance + " t0;",
	} {
		rec := do(w.handler, request("POST /api/v1?"+query, `{"type":"GET_TASKS"}`, jsonType))
		var r master.Response
		if err := mesos.UnmarshalJSON(rec.Body.Bytes(), &r); err != nil {
			t.Fatalf("%s: %v: %s", query, err, rec.Body)
		}
		var ids []string
		for _, task := range append(r.GetGetTasks().GetTasks(), r.GetGetTasks().GetCompletedTasks()...) {
			ids = append(ids, task.GetTaskId().GetValue())
		}
		if got := fmt.Sprint(strings.Join(ids, " "), ";", rec.Header().Get(taskfilter.OmittedHeader)); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}

	for query, want := range map[string]string{
		"completed=maybe": `completed: got "maybe"`,
		strings.Repeat("job=a&", taskfilter.MaxValues+1): "job: got 101 values",
	} {
		rec := do(w.handler, request("POST /api/v1?"+query, `{"type":"GET_TASKS"}`, jsonType))
		wantSingle(t, rec, http.StatusBadRequest, want)
	}
}
