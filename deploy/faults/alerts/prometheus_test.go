//go:build soak

package alerts

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"muster/deploy/testbed"
)

// prometheusAddress is in the test's own network namespace.
const prometheusAddress = "127.0.0.1:9090"

// startPrometheus scrapes each daemon through a proxy into its machine. The last one is behind the NAT, and is scraped
// through another node, as the manual recommends.
func startPrometheus(t *testing.T, daemons []*testbed.Machine, via *testbed.Machine) {
	rules, err := filepath.Abs(root + "/deploy/observability/muster.rules.yaml")
	check(t, err)
	config := fmt.Sprintf("global: {scrape_interval: 15s, evaluation_interval: 15s}\nrule_files: [%q]\n"+
		"scrape_configs:\n- job_name: muster\n  params: {legacy: ['false']}\n  static_configs:\n", rules)
	for i, d := range daemons {
		name, path := d.Name, "/metrics"
		if i == len(daemons)-1 {
			d, path = via, "/muster/v1/agents/"+name+"/metrics"
		}
		proxy := httptest.NewServer(&httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: d.API()}) },
			Transport: &http.Transport{DialContext: d.Dial, DisableKeepAlives: true}, ErrorLog: log.New(io.Discard, "", 0),
		})
		t.Cleanup(proxy.Close)
		config += fmt.Sprintf("  - {targets: [%q], labels: {instance: %s, __metrics_path__: %s}}\n",
			proxy.Listener.Addr(), name, path)
	}
	program, err := filepath.Abs(root + "/bin/clients/prometheus")
	check(t, err)
	cmd := exec.CommandContext(t.Context(), program, "--config.file", writeFile(t, config), "--log.level=warn",
		"--storage.tsdb.path", t.TempDir(), "--web.listen-address", prometheusAddress)
	cmd.Stderr = os.Stderr
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed
	check(t, testbed.AwaitFor(t.Context(), 2*time.Minute, "all targets to be up", func() bool {
		var data struct{ Result []any }
		return query("query?query=up==1", &data) == nil && len(data.Result) == len(daemons)
	}))
}

func query(path string, data any) error {
	response, err := http.Get("http://" + prometheusAddress + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(&struct{ Data any }{data})
}

// awaitAlert waits until an alert fires whose summary matches the pattern. It returns when the alert became pending.
func awaitAlert(t *testing.T, fault, name, pattern string) time.Time {
	t.Helper()
	const timeout = 10 * time.Minute // a node checks some things every five minutes, and an alert is pending for three
	summary := regexp.MustCompile(pattern)
	for deadline := time.Now().Add(timeout); ; check(t, testbed.Pause(t.Context(), time.Second)) {
		var data struct {
			Alerts []struct {
				State       string
				ActiveAt    time.Time
				Labels      struct{ Alertname string }
				Annotations struct{ Summary string }
			}
		}
		check(t, query("alerts", &data))
		for _, a := range data.Alerts {
			if a.State == "firing" && a.Labels.Alertname == name && summary.MatchString(a.Annotations.Summary) {
				t.Logf("%s: %s: %s", fault, name, a.Annotations.Summary)
				return a.ActiveAt
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %s did not fire with %q; the alerts are %v", fault, name, pattern, data.Alerts)
		}
	}
}
