package mesos

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// without lists the documented Mesos metrics that muster does not export. It maps each metric name prefix to the reason
// for the omission.
var without = map[string]string{
	"resource_providers/":                 "agents have no CSI volume providers",
	"volume_gid_manager/":                 "a task's user owns its volumes",
	"containerizer/mesos/disk/project_id": "unused project IDs are discovered, not tracked",
	"registrar/state_fetch_ms":            "the leader has the replicated state in memory",
	"containerizer/docker/image_pull_ms":  "no image was pulled yet",
	"containerizer/mesos/provisioner/":    "likewise",
}

// documentedMetrics checks that a node exports all metrics that Mesos's docs/monitoring.md lists. The node gets
// cluster-wide values from the leader. The cluster must have a framework with a task, and a role with a quota.
func documentedMetrics(t *testing.T, d *e2e.Node) {
	t.Helper()
	documented, err := os.ReadFile("testdata/mesos-metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	placeholder := regexp.MustCompile(`<[A-Za-z_]+>`)
	var reported map[string]float64
	e2e.Await(t, "a running task in the metrics", func() bool {
		reported = nil
		code, text := e2e.Get(t, d.URL()+"/metrics/snapshot?timeout=5secs")
		e2e.ParseJSON(t, []byte(text), &reported)
		return code == http.StatusOK && reported["master/tasks_running"] > 0
	})
	names := "\n"
	for name := range reported {
		names += name + "\n"
	}
next:
	for name := range strings.Lines(string(documented)) {
		name = strings.TrimSpace(name)
		for prefix := range without {
			if strings.HasPrefix(name, prefix) {
				continue next
			}
		}
		parts := placeholder.Split(name, -1)
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		if !regexp.MustCompile(`\n` + strings.Join(parts, `[^/\n]+`) + `\n`).MatchString(names) {
			t.Errorf("%s is missing", name)
		}
	}
	if reported["master/elected"] != 0 || reported["master/slaves_active"] != 3 {
		t.Errorf("a follower reports elected = %v and %v agents, want 0 and 3",
			reported["master/elected"], reported["master/slaves_active"])
	}
}
