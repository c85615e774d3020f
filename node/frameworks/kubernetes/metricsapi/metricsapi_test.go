package metricsapi

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"muster/node/frameworks/kubernetes/kubeapi"
	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
)

func get(h http.Handler, path string) string {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return fmt.Sprint(w.Code, " ", w.Body)
}

func TestPodsHaveOnlyTheUsageThatTheirNodeReports(t *testing.T) {
	api := kubeapitest.New()
	api.Put("nodes", `{"metadata": {"name": "n1"}}`)
	for _, p := range [][4]string{{"a", "one", "n1", ""}, {"b", "two", "n1", `, {"name": "d"}`}, {"c", "far", "n2", ""}} {
		api.Put("pods", fmt.Sprintf(`{"metadata": {"namespace": %q, "name": %q, "uid": %[2]q},
			"spec": {"nodeName": %q, "containers": [{"name": "c"}%s]}}`, p[0], p[1], p[2], p[3]))
	}
	u := Usage{CPUs: 0.25, WorkingSet: 1 << 20}
	h := Frontend(Backend(kubeapi.Client{Transport: api}, func(context.Context, []string) (map[string]NodeUsage, error) {
		return map[string]NodeUsage{"n1": {u, map[string]Usage{"one": u, "two": u, "far": u}}}, nil
	}))
	const usage = `"usage":{"cpu":"250000000n","memory":"1024Ki"}`
	for path, want := range map[string]string{
		"/nodes":                   usage,
		"/namespaces/a/pods":       `"containers":[{"name":"c",` + usage,
		"/namespaces/a/pods/one":   `"kind":"PodMetrics"`,
		"/namespaces/b/pods":       `"name":"(all)"`,
		"/namespaces/c/pods":       `"items":[]`,
		"/namespaces/c/pods/far":   "404",
		"/namespaces/c%2F..a/pods": `"items":[]`,
		"/pods?watch=true":         "405",
	} {
		if got := get(h, root+path); !strings.Contains(got, want) || strings.Count(got, usage) > 1 {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestDiscoveryNeedsNoLeader(t *testing.T) {
	h := Frontend(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("forwarded %s", r.URL) }))
	for path, want := range map[string]string{root: "PodMetrics", "/apis": "404", "/bind": "404"} {
		if got := get(h, path); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestAnotherServerKeepsTheAPI(t *testing.T) {
	server := kubeapitest.New()
	api, vip := kubeapi.Client{Transport: server}, netip.MustParseAddr("10.0.0.1")
	expect := func(err error, want string) {
		t.Helper()
		if got := server.List("apiservices"); err != nil || !strings.Contains(got, want) {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
	put := func(field string) {
		server.Put("apiservices", `{"metadata": {"name": "`+apiServiceName+`"}, `+field+`}`)
	}
	const unavailable = `"status": {"conditions": [{"type": "Available", "status": "False"}]}`
	expect(Register(t.Context(), api, vip), serviceName)
	expect(UnregisterIfUnavailable(t.Context(), api), serviceName)
	put(unavailable)
	expect(UnregisterIfUnavailable(t.Context(), api), `"items": null`)

	put(unavailable + `, "spec": {"service": {"namespace": "kube-system", "name": "metrics-server"}}`)
	expect(Register(t.Context(), api, vip), "metrics-server")
	expect(UnregisterIfUnavailable(t.Context(), api), "metrics-server")
}
