package network

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// exporter fails the path /fail, and responds to all others with one metric.
const exporter = `
import http.server, os
class Exporter(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if self.path == "/fail" else 200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()
        self.wfile.write(b"app_ready 1\n")
http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Exporter).serve_forever()
`

// teamConfig follows the manual. Its arguments are the credentials and a node's API.
const teamConfig = `
global: {scrape_interval: 1s}
scrape_configs:
  - {job_name: services, scheme: https, metrics_path: /muster/v1/services/metrics, %[1]s,
     static_configs: [{targets: ["%[2]s"]}]}
  - job_name: instances
    http_sd_configs: [{url: "https://%[2]s/muster/v1/services/targets", refresh_interval: 1s, %[1]s}]
    relabel_configs:
      - {source_labels: [__meta_muster_port_name], regex: http, action: keep}
      - {source_labels: [__meta_muster_service], target_label: service}
      - {source_labels: [__meta_muster_version], target_label: version}
`

// startPrometheus starts Prometheus in a machine's network, and returns a function that evaluates a query. That
// function returns the values of the result, separated by spaces.
func startPrometheus(t *testing.T, m *e2e.Machine, config string) (query func(string) string) {
	const address = "127.0.0.1:9090"
	dir := t.TempDir()
	file := filepath.Join(dir, "prometheus.yml")
	e2e.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), e2e.MustExist(t, e2e.SourcePath("bin/clients/prometheus")),
		"--config.file", file, "--log.level=warn", "--storage.tsdb.path", dir, "--web.listen-address", address)
	cmd.Stderr = os.Stderr
	e2e.NoError(t, m.Do(cmd.Start))
	t.Cleanup(func() { _ = cmd.Wait() }) // it has been killed

	return func(expression string) string {
		body, err := e2e.GetBody(m.Node.Dial, "http://"+address+"/api/v1/query?query="+url.QueryEscape(expression), "")
		var response struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		if err != nil || json.Unmarshal([]byte(body), &response) != nil {
			return fmt.Sprint("failed: ", err, body)
		}
		var values []string
		for _, r := range response.Data.Result {
			values = append(values, fmt.Sprint(r.Value[1]))
		}
		return strings.Join(values, " ")
	}
}

func TestPrometheusScrapesOnlyItsTeam_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, nil, []string{"--ingress"})
	admin, ingress := all[0], all[1]
	roots := admin.CLI("cluster", "ca", "export")
	caFile := filepath.Join(t.TempDir(), "ca.pem")
	e2e.NoError(t, os.WriteFile(caFile, roots, 0o600))
	token := strings.TrimSpace(string(admin.CLI("user", "add", "shop-metrics", "--role", "viewer", "--group", "/shop")))
	c := e2e.IngressClient(t, ingress, roots)
	for _, team := range []string{"shop", "bank"} {
		admin.CLI("service", "run", "--wait=false", definitionFile(t, e2e.Object{
			"id": "/" + team + "/web", "cpus": 0.1, "mem": 64, "args": []string{"python3", "-c", exporter},
			"portDefinitions": []e2e.Object{{"name": "http"}}, "expose": []e2e.Object{{"host": team + ".test"}},
			"healthChecks": []e2e.Object{{"protocol": "HTTP", "intervalSeconds": 0.5, "maxConsecutiveFailures": 0}},
		}))
	}
	credentials := fmt.Sprintf("tls_config: {ca_file: %q}, basic_auth: {username: shop-metrics, password: %q}",
		caFile, token)
	query := startPrometheus(t, admin, fmt.Sprintf(teamConfig, credentials, ingress.Address+":5050"))

	for _, host := range []string{"bank.test", "shop.test"} {
		e2e.AwaitBody(t, c, "http://"+host, "app_ready 1\n")
		for range 7 {
			response, err := c.Get("http://" + host + "/fail")
			e2e.NoError(t, err)
			response.Body.Close()
			if response.StatusCode != http.StatusInternalServerError {
				t.Fatalf("%s/fail: %s", host, response.Status)
			}
		}
	}

	const series = `service="/shop/web",route="shop.test",version="1"`
	for expression, want := range map[string]string{
		`muster_ingress_requests_total{class="5xx",` + series + `}`:              "7",
		`muster_ingress_request_duration_seconds_count{` + series + `} > bool 7`: "1",
		`muster_service_instances_ready{service="/shop/web"}`:                    "1",
		`count(muster_workload_run_seconds_total{workload="/shop/web"})`:         "1",
		`app_ready{service="/shop/web",version="1"}`:                             "1",
	} {
		e2e.Await(t, expression+" to be "+want, func() bool { return query(expression) == want })
	}
	if got := query(`{service=~".*bank.*"} or {workload=~".*bank.*"}`); got != "" {
		t.Errorf("the team has series of another team, with the values %s", got)
	}

	shown := admin.CLI("service", "show", "/bank/web")
	if !regexp.MustCompile(`(?ms)^bank\.test +1 +\S+/s +\d+ +0% +\d+\.\d% .*^5xx +\S+ +\dm, peak`).Match(shown) {
		t.Errorf("service show lacks the requests:\n%s", shown)
	}
}
