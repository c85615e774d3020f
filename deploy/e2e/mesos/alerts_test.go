package mesos

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

const observability = "../../observability/"

var (
	alertNames  = regexp.MustCompile(`alert: (\w+)`)
	metricNames = regexp.MustCompile(`\bmuster_\w+`)
)

// Every alert rule fires on the synthetic series in muster.rules.test.yaml, and none fires on healthy series.
func TestAlertRulesFire_Long(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(e2e.SourcePath("bin/clients/promtool"), "test", "rules", observability+"muster.rules.test.yaml").CombinedOutput()
	if err != nil {
		t.Fatalf("promtool failed: %v (install it with `make clients`)\n%s", err, out)
	}
	tests := observabilityFile(t, "muster.rules.test.yaml")
	for _, alert := range alertNames.FindAllStringSubmatch(observabilityFile(t, "muster.rules.yaml"), -1) {
		if !strings.Contains(tests, `alertname="`+alert[1]+`"`) {
			t.Errorf("alert %s has no test that fires it", alert[1])
		}
	}
}

// Nodes export every metric that the alerts and the dashboard use. An alert on a missing metric would never fire.
func TestAlertAndDashboardMetricsAreExported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var pair struct{ Public string }
	e2e.ParseJSON(t, e2e.CLI(t, "cluster", "snapshot", "key", filepath.Join(dir, "key"), "-o", "json"), &pair)
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Args: []string{"--snapshot-dir", dir, "--snapshot-key", pair.Public}})
	c.Nodes[0].CLI("role", "quota", "set", "web", "--guarantee", "cpus:1", "--api", c.Nodes[0].API())
	var reported string
	e2e.Await(t, "the metrics of the quota", func() bool {
		var code int
		code, reported = e2e.Get(t, c.Nodes[0].URL()+"/metrics?legacy=false")
		return code == 200 && strings.Contains(reported, "muster_role_quota_guarantee")
	})
	lint := exec.Command(e2e.SourcePath("bin/clients/promtool"), "check", "metrics")
	lint.Stdin = strings.NewReader(reported)
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("promtool check metrics: %v\n%s", err, out)
	}
	shown := observabilityFile(t, "muster.rules.yaml") + observabilityFile(t, "muster.dashboard.json")
	names := metricNames.FindAllString(shown, -1)
	if len(names) < 20 {
		t.Errorf("found only %d metric names, want at least 20: %v", len(names), names)
	}
	for _, name := range names {
		if !strings.Contains(reported, "\n"+name+" ") && !strings.Contains(reported, "\n"+name+"{") {
			t.Errorf("no node exports metric %s", name)
		}
	}
}

func observabilityFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(observability + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
