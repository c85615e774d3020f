package enforcer

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"muster/node/frameworks/kubernetes/kubeapi/kubeapitest"
	"muster/node/frameworks/kubernetes/networkpolicy"
	"muster/node/frameworks/kubernetes/object"
)

// idleListener accepts no connections. A real listener would stop synctest's clock.
type idleListener chan struct{}

func (l idleListener) Accept() (net.Conn, error) { <-l; return nil, net.ErrClosed }
func (l idleListener) Close() error              { close(l); return nil }
func (l idleListener) Addr() net.Addr            { return &net.UnixAddr{} }

// startWithoutTable runs an enforcer whose table updates only return writeErr.
func startWithoutTable(t *testing.T, writeErr error) (api *kubeapitest.Server, attach func(pod string) error) {
	api = kubeapitest.New()
	api.Put("pods", podJSON("x", "web", "web"))
	e := newEnforcer("node1", api)
	e.writeTable = func(*networkpolicy.Ruleset) error { return writeErr }
	go e.Run(t.Context(), make(idleListener))
	synctest.Wait()
	return api, func(pod string) error {
		return e.attach(t.Context(), netip.MustParseAddr(addresses[pod]), &sandbox{ref: object.Ref{Namespace: "x", UID: pod}})
	}
}

func TestPodDoesNotStartWithoutItsRules(t *testing.T) {
	for _, test := range []struct {
		pod      string
		policies kubeapitest.Mode
		writeErr error
		want     string
	}{
		{"web", kubeapitest.Lagging, nil, "the latest policies"},
		{"web", kubeapitest.Down, nil, "is down"},
		{"web", kubeapitest.Healthy, errors.New("no nftables"), "no nftables"},
		{"near", kubeapitest.Healthy, nil, "the pod's labels"},
	} {
		synctest.Test(t, func(t *testing.T) {
			api, attach := startWithoutTable(t, test.writeErr)
			api.SetMode("networkpolicies", test.policies)
			api.Put("networkpolicies", policyJSON("p", test.pod, "Ingress", ""))
			if err := attach(test.pod); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want an error with %q", err, test.want)
			}
		})
	}
}

func TestPodRestartsWithoutTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, attach := startWithoutTable(t, nil)
		api.Put("nodes", `{"metadata": {"name": "node1"}}`)
		first := attach("web")
		api.SetMode("networkpolicies", kubeapitest.Down)
		if err := errors.Join(first, attach("web")); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		if nodes := api.List("nodes"); !strings.Contains(nodes, "UpdateFailed") {
			t.Errorf("the failed watch is not reported: %s", nodes)
		}
	})
}
