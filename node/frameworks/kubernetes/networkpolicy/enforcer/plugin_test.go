package enforcer

import (
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

// The container runtime starts the pod unless the plugin fails.
func TestPluginFailsWithoutRules(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "sock")
	expectFailure := func(want string) {
		t.Helper()
		env := map[string]string{"CNI_COMMAND": "ADD", "CNI_ARGS": "K8S_POD_NAMESPACE=x;K8S_POD_UID=web"}
		config := strings.NewReader(`{"prevResult": {"ips": [{"address": "2001:db8::1/64"}]}}`)
		var result strings.Builder
		err := RunPlugin(t.Context(), socket, func(key string) string { return env[key] }, config, &result)
		if err == nil || !strings.Contains(err.Error(), want) || result.Len() > 0 {
			t.Errorf("got %q, %v; want no result and an error with %q", &result, err, want)
		}
	}
	expectFailure(socket) // the enforcer is not running

	e := newEnforcer("node1", kubeapitest.New())
	e.writeTable = func(*networkpolicy.Ruleset) error { return nil }
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { e.Run(t.Context(), listener) })
	t.Cleanup(running.Wait)
	expectFailure("expected one IPv4 address")
}
