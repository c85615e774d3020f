package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/node/client"
)

const (
	ingressPort, caddyPort, ingressBackendPort = 18080, 18081, 31080
	ingressTLSPort                             = 18443
	ingressRounds                              = 5
	ingressHost                                = "bench.test"
)

// ingressBackend runs nginx, which responds to every request with 1 KB from memory.
var ingressBackend = fmt.Sprintf(`cat >nginx.conf <<E
daemon off; master_process off; pid nginx.pid; events { worker_connections 1024; }
http { access_log off; keepalive_requests 100000000;
  client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  server { listen %d; return 200 %s; } }
E
exec nginx -e stderr -p . -c nginx.conf`, ingressBackendPort, strings.Repeat("x", 1024))

// caddyfile configures Caddy like muster's ingress proxy: with metrics, an access log in a file, and a connection pool
// of the same size.
const caddyfile = `{
	admin off
	auto_https off
	servers {
		metrics
	}
}
http://%s:%d {
	bind 127.0.0.1
	log {
		output file %s
	}
	reverse_proxy %s:%d {
		transport http {
			keepalive_idle_conns_per_host 256
		}
	}
}
`

// ingressThroughput measures the ingress's requests per second relative to Caddy's, in alternating runs against the
// same backend. wrk, the proxy and the backend share the machine's CPUs.
func ingressThroughput(ctx context.Context, m *machine) (o outcome, err error) {
	if err := needPrograms("nginx", "wrk", "caddy"); err != nil {
		return o, err
	}
	var ours, caddy []float64
	err = withIngress(ctx, m, func(d *testbed.Machine) error {
		stop, err := startCaddy(ctx, d)
		if err != nil {
			return err
		}
		defer stop()
		for range ingressRounds {
			a, errA := requestsPerSecond(ctx, ingressPort)
			b, errB := requestsPerSecond(ctx, caddyPort)
			if err := errors.Join(errA, errB); err != nil {
				return err
			}
			ours, caddy, o.samples = append(ours, a), append(caddy, b), append(o.samples, a/b)
		}
		return nil
	})
	if err != nil {
		return o, err
	}
	o.notes = []string{
		fmt.Sprintf("%.0f requests/s through the ingress, %.0f through Caddy", median(ours), median(caddy)),
	}
	return o, nil
}

// withIngress runs an ingress node with one route to nginx. The route has the defaults, so its requests are measured
// and logged.
func withIngress(ctx context.Context, m *machine, do func(*testbed.Machine) error) error {
	cfg := testbed.Config{Resources: plenty, Args: []string{
		"--ingress", "--ingress-listen", "127.0.0.1",
		"--ingress-http-port", strconv.Itoa(ingressPort), "--ingress-https-port", strconv.Itoa(ingressTLSPort),
	}}
	return withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
		if err := runIngressBackend(ctx, c.Machines[0]); err != nil {
			return err
		}
		return do(c.Machines[0])
	})
}

func runIngressBackend(ctx context.Context, d *testbed.Machine) error {
	c, err := d.Client(client.Config{})
	if err != nil {
		return err
	}
	defer c.Close()
	return c.SendJSON(ctx, http.MethodPost, "/v2/apps", map[string]any{
		"id": "/backend", "cmd": ingressBackend, "cpus": 2, "mem": 128, "requirePorts": true,
		"portDefinitions": []any{map[string]any{"port": ingressBackendPort}},
		"expose":          []any{map[string]any{"host": ingressHost}},
	}, &struct{}{})
}

func startCaddy(ctx context.Context, d *testbed.Machine) (stop func(), err error) {
	config := filepath.Join(d.Dir, "Caddyfile")
	accessLog := filepath.Join(d.Dir, "caddy-access.log")
	text := fmt.Appendf(nil, caddyfile, ingressHost, caddyPort, accessLog, d.IP, ingressBackendPort)
	if err := os.WriteFile(config, text, 0o600); err != nil {
		return nil, err
	}
	caddy := sessionCommand(ctx, "caddy", "run", "--config", config)
	caddy.Env = []string{"HOME=" + d.Dir}
	return func() { kill(caddy) }, caddy.Start()
}

var wrkRate = regexp.MustCompile(`Requests/sec:\s+([\d.]+)`)

// awaitProxy waits until the proxy at a URL forwards requests to the backend.
func awaitProxy(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Host = ingressHost
	request.Close = true
	return testbed.Await(ctx, "a response from "+url, func() bool {
		response, err := (&http.Client{Timeout: 10 * time.Second}).Do(request)
		return err == nil && response.Body.Close() == nil && response.ContentLength == 1024
	})
}

// requestsPerSecond waits until a proxy responds, and then measures its throughput over 64 connections.
func requestsPerSecond(ctx context.Context, port int) (float64, error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/", port)
	if err := awaitProxy(ctx, url); err != nil {
		return 0, err
	}
	out, err := exec.CommandContext(ctx, "wrk", "-t1", "-c64", "-d4", "-H", "Host: "+ingressHost, url).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("wrk: %w:\n%s", err, out)
	}
	rate := wrkRate.FindSubmatch(out)
	if rate == nil || strings.Contains(string(out), "Non-2xx") || strings.Contains(string(out), "Socket errors") {
		return 0, fmt.Errorf("some of wrk's requests failed:\n%s", out)
	}
	return strconv.ParseFloat(string(rate[1]), 64)
}
