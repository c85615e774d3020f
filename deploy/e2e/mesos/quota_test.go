package mesos

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// A role stays within its quota limit while its tasks run, after its framework is updated, and after a leader failover.
// The role gets more resources only when the limit is raised.
func TestQuotaLimitSurvivesFailover(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	near := c.OtherNode(leader)
	url := near.URL()
	by := func(method, path, body string, want int, printed string) {
		t.Helper()
		header := map[string]string{"Content-Type": "application/json"}
		if code, _, text := e2e.Send(t, method, url+path, header, strings.NewReader(body)); code != want || !strings.Contains(text, printed) {
			t.Fatalf("%s %s %s: %d %s", method, path, body, code, text)
		}
	}
	update := func(cpus, mem, more string) string {
		return `{"type":"UPDATE_QUOTA","update_quota":{` + more + `"quota_configs":[{"role":"held","limits":{"cpus":{"value":` + cpus + `},"mem":{"value":` + mem + `}}}]}}`
	}
	by("POST", "/api/v1", update("0.1", "64", ""), http.StatusOK, "")

	f := e2e.Subscribe(t, near, client.JSON, func(info *mesos.FrameworkInfo) { info.Roles = []string{"held"} })
	// Avoid the leader's own agent, because the next leader would not know its tasks.
	o := f.TakeOfferWith("", 0)
	if o.GetHostname() == leader.IP {
		if err := f.Session.Call(t.Context(), &scheduler.Call{Type: scheduler.Call_DECLINE.Enum(), Decline: &scheduler.Call_Decline{
			OfferIds: []*mesos.OfferID{o.GetId()}, Filters: &mesos.Filters{RefuseSeconds: proto.Float64(1000)}}}); err != nil {
			t.Fatal(err)
		}
		o = f.TakeOfferWith("", 0)
	}
	if cpus, mem := e2e.Scalar(o, "cpus"), e2e.Scalar(o, "mem"); cpus != 0.1 || mem != 64 || o.GetHostname() == leader.IP {
		t.Fatalf("unexpected offer: cpus %g, mem %g on %s", cpus, mem, o.GetHostname())
	}
	if err := f.Session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(e2e.ShellTask(o, "a", "sleep 1000"), e2e.ShellTask(o, "b", "sleep 1000"))); err != nil {
		t.Fatal(err)
	}
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "a", "b")
	by("GET", "/roles", "", http.StatusOK, `"consumed":{"cpus":0.1,"gpus":0.0,"mem":64.0,"disk":0.0}`)
	by("POST", "/api/v1", update("0.05", "32", ""), http.StatusBadRequest, "use 'force'")

	// The rest of the cluster is offered only to other roles.
	roles := func(names ...string) {
		t.Helper()
		info := `{"user":"root","name":"changed","failover_timeout":600,"id":{"value":"` + f.ID() + `"},"roles":["` + strings.Join(names, `","`) + `"],
		 "capabilities":[{"type":"MULTI_ROLE"},{"type":"PARTITION_AWARE"}]}`
		framework := &mesos.FrameworkInfo{}
		if err := mesos.UnmarshalJSON([]byte(info), framework); err != nil {
			t.Fatal(err)
		}
		if err := f.Session.Call(t.Context(), &scheduler.Call{Type: scheduler.Call_UPDATE_FRAMEWORK.Enum(),
			UpdateFramework: &scheduler.Call_UpdateFramework{FrameworkInfo: framework}}); err != nil {
			t.Fatal(err)
		}
		by("POST", "/api/v1", `{"type":"GET_FRAMEWORKS"}`, http.StatusOK, `"name":"changed"`)
	}
	roles("held", "free")
	before := offeredOnlyTo(f, "free", 3, nil)
	by("PUT", "/weights", `[{"role":"held","weight":2.5}]`, http.StatusOK, "")
	by("POST", "/api/v1", `{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{"role":"free","weight":0.5}]}}`, http.StatusOK, "")
	by("POST", "/quota", `{"role":"older","guarantee":[{"name":"cpus","type":"SCALAR","scalar":{"value":0.1}}]}`, http.StatusOK, "")

	documentedMetrics(t, near)

	leader.Kill()
	c.AwaitLeader()
	offeredOnlyTo(f, "free", 2, before)
	by("GET", "/quota", "", http.StatusOK, `"limits":{"cpus":{"value":0.1},"mem":{"value":64.0}}`)
	by("GET", "/quota", "", http.StatusOK, `"role":"older"`)
	by("GET", "/weights", "", http.StatusOK, `{"weight":2.5,"role":"held"}`)
	by("POST", "/api/v1", `{"type":"GET_WEIGHTS"}`, http.StatusOK, `{"weight":0.5,"role":"free"}`)
	by("GET", "/roles", "", http.StatusOK, `"consumed":{"cpus":0.1,"gpus":0.0,"mem":64.0,"disk":0.0}`)
	by("DELETE", "/quota/older", "", http.StatusOK, "")
	by("DELETE", "/quota/older", "", http.StatusBadRequest, "Role 'older' has no quota set")

	roles("held")
	by("POST", "/api/v1", update("0.15", "96", ""), http.StatusOK, "")
	e2e.Await(t, "an offer of the resources that the raised limit allows", func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		for _, o := range f.Offers {
			if o.GetAllocationInfo().GetRole() == "held" {
				if cpus, mem := e2e.Scalar(o, "cpus"), e2e.Scalar(o, "mem"); len(f.Offers) != 1 || cpus != 0.05 || mem != 32 {
					t.Fatalf("got %d offers, one with cpus %g and mem %g; want one with 0.05 and 32",
						len(f.Offers), cpus, mem)
				}
				return true
			}
		}
		return false
	})
}

// offeredOnlyTo waits for n new offers, and checks that all of them are allocated to the given role. Offers listed in
// before are not counted.
func offeredOnlyTo(f *e2e.Framework, role string, n int, before map[string]bool) map[string]bool {
	f.T.Helper()
	ids := map[string]bool{}
	e2e.Await(f.T, "offers to role "+role, func() bool {
		f.Mu.Lock()
		defer f.Mu.Unlock()
		clear(ids)
		for id, o := range f.Offers {
			if got := o.GetAllocationInfo().GetRole(); got != role {
				f.T.Fatalf("got an offer for the wrong role %s", got)
			}
			if !before[id] {
				ids[id] = true
			}
		}
		return len(ids) == n
	})
	return ids
}
