package browse

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/node/api/logsource"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

func hoursAgo(hours int) *float64 { return new(float64(time.Now().Unix() - int64(hours)*3600)) }

// newServiceRig returns a rig in which F0 runs the services, and whose leader was elected ten hours ago.
func newServiceRig(t *testing.T, historySize int32) *rig {
	r := newRig(t)
	r.view.Apply(view.MasterEvent(&protocol.ViewEvent_Master{
		ElectedTime: hoursAgo(10), MaxCompletedTasksPerFramework: &historySize,
	}))
	r.view.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{FrameworkInfo: &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("F0")}, Name: new("marathon"), Principal: new(acl.BuiltInPrincipal),
	}}))
	return r
}

func (r *rig) serviceTask(service string, state mesos.TaskState, hours int) {
	id := fmt.Sprintf("%s.instance-%036d._app.1", service, hours)
	r.task(id, state, &mesos.TaskStatus{Timestamp: hoursAgo(hours)}, 1)
}

func (r *rig) expectLogSources(query, states string, truncated bool) {
	r.t.Helper()
	var list logsource.List
	r.get("log-sources?"+query, &list)

	var got []string
	for _, t := range list.Tasks {
		got = append(got, t.State)
	}
	if strings.Join(got, " ") != states || strings.Contains(fmt.Sprint(list.Gaps), "truncated") != truncated {
		r.t.Errorf("%s: got %q with the gaps %q, want %q, truncated: %v", query, got, list.Gaps, states, truncated)
	}
}

func TestLogSourcesAreTheWorkloadsTasksInThePeriod(t *testing.T) {
	r := newServiceRig(t, 1000)
	r.serviceTask("shop_api", mesos.TaskState_TASK_FAILED, 30)
	r.serviceTask("shop_api", mesos.TaskState_TASK_KILLED, 5)
	r.serviceTask("shop_api", mesos.TaskState_TASK_RUNNING, 4)
	r.serviceTask("shop_api.instance-two", mesos.TaskState_TASK_RUNNING, 4)

	r.expectLogSources("service=/shop/api", "failed killed running", false)
	r.expectLogSources("service=/shop/api&since=24h", "killed running", false)
	r.expectLogSources("service=/shop/api&since=1h", "running", false)
	r.expectLogSources("job=shop", "", false)
	for _, query := range []string{"", "service=a&job=b", "service=a&since=yesterday", "job=a&until=-1h"} {
		if code := r.get("log-sources?"+query, &logsource.List{}); code != http.StatusBadRequest {
			t.Errorf("%q: got status %d", query, code)
		}
	}
}

func TestLogSourcesReportEvictedTasks(t *testing.T) {
	r := newServiceRig(t, 4)
	r.serviceTask("bank_db", mesos.TaskState_TASK_KILLED, 8)
	for hours := 6; hours > 0; hours-- {
		r.serviceTask("shop_api", mesos.TaskState_TASK_FAILED, hours)
	}

	r.expectLogSources("service=/shop/api&since=9h", "failed failed failed", true)
	r.expectLogSources("service=/shop/api&since=90m", "failed", false)
	r.expectLogSources("service=/bank/db&since=9h", "killed", false)
}

func TestLogSourcesReportTasksThatAnElectionMayHaveLost(t *testing.T) {
	r := newServiceRig(t, 1000)
	for i := range 200 {
		r.serviceTask(fmt.Sprint("shop_other", i), mesos.TaskState_TASK_KILLED, 11)
	}

	r.expectLogSources("service=/shop/api&since=24h", "", true)
	r.expectLogSources("service=/shop/api&since=9h", "", false)
}

func TestLogSourcesAreFilteredByACLs(t *testing.T) {
	r := newServiceRig(t, 1000)
	r.serviceTask("shop_api", mesos.TaskState_TASK_FAILED, 5)
	r.serviceTask("shop_api", mesos.TaskState_TASK_RUNNING, 4)

	rules, err := acl.Parse([]byte(`{"view_tasks": [{"principals": {"type": "NONE"}, "users": {"type": "ANY"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	r.cfg.ACLs = rules
	r.expectLogSources("service=/shop/api", "", false)
}
