package metrics

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
)

func TestConventionalNamesAreExportedAlongsideLegacyNames(t *testing.T) {
	want := map[string]string{
		"master/cpus_total":                                            "muster_master_cpus_capacity gauge\nmuster_master_cpus_capacity 1",
		"allocator/mesos/resources/mem/total":                          "muster_allocator_mesos_resources_mem_capacity 1",
		"master/operations/reserve/total":                              "muster_master_operations_reserve 1",
		"master/tasks_failed":                                          "muster_master_tasks_failed_total counter\nmuster_master_tasks_failed_total 1",
		"master/frameworks/my%20app/F1/calls/accept":                   `muster_framework_calls_total{framework="my app",framework_id="F1",type="accept"} 1`,
		"master/frameworks/%ff/F2/calls/accept":                        "muster_framework_calls_total{framework=\"\uFFFD\",framework_id=\"F2\"",
		"master/frameworks/x.F1/calls/accept":                          "",
		"master/frameworks/x/F1/roles/eng/web/suppressed":              `muster_framework_role_suppressed{framework="x",framework_id="F1",role="eng/web"} 1`,
		"allocator/mesos/quota/roles/eng/web/resources/cpus/guarantee": `muster_role_quota_guarantee{resource="cpus",role="eng/web"} 1`,
		"frameworks/ops/messages_received":                             `muster_principal_messages_received_total{principal="ops"} 1`,
		"mesh/raft/bytes_sent":                                         `muster_mesh_sent_bytes_total{protocol="raft"} 1`,
	}
	s := New()
	s.Gauges(func(emit Emit) {
		for path := range want {
			emit(path, 1)
			emit(path, 1)
		}
	})
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics?legacy=false", nil))
	all, current := exposition(t, s), w.Body.String()
	for path, line := range want {
		if !strings.Contains(all, line) || !strings.Contains(current, line) {
			t.Errorf("%s: missing %q", path, line)
		}
		if legacy := "\n" + promName(path) + " 1\n"; !strings.Contains(all, legacy) || strings.Contains(current, legacy) {
			t.Errorf("%s: the legacy name must be exported by default, and not with legacy=false", path)
		}
	}
	for _, text := range []string{all, current} {
		if problems, err := promlint.New(strings.NewReader(text)).Lint(); err != nil || len(problems) > 0 {
			t.Errorf("lint: %v, %v", problems, err)
		}
	}
}
