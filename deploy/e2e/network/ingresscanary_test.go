package network

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestCanaryGetsItsShareOfRequests_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	m := e2e.StartReachableMachines(t, []string{"--ingress"})[0]
	define := func(version, percent string) string {
		return echoService(t, version, `instances: 2, upgradeStrategy: {canary: 1},
  expose: [{host: shop.test, canaryPercent: `+percent+`}, {host: beta.test, canaryPercent: 100}]`)
	}
	client := e2e.IngressClient(t, m, nil)
	expectOnly := func(url, want string) {
		t.Helper()
		e2e.AwaitBody(t, client, url, want)
		for range 20 {
			if got := e2e.BodyOrError(client.Get(url)); got != want {
				t.Fatalf("%s: got %q, want %q", url, got, want)
			}
		}
	}

	m.CLI("service", "run", define("v1", "0"))
	m.CLI("service", "run", define("v2", "0"))
	expectOnly("http://beta.test", "v2")
	expectOnly("http://shop.test", "v1")

	_, err := m.TryCLI("service", "run", define("v2", "150"))
	if err == nil || !strings.Contains(err.Error(), "canaryPercent") {
		t.Errorf("a bad percentage gave %v", err)
	}
	expectOnly("http://shop.test", "v1")

	m.CLI("service", "run", define("v2", "100"))
	expectOnly("http://shop.test", "v2")
}
