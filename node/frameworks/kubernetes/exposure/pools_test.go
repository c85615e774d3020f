package exposure

import (
	"fmt"
	"testing"

	"muster/node/frameworks/kubernetes/spec"
)

func TestPortsOpenOnlyInThePoolsOfThePods(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", `"type": "LoadBalancer", "selector": {"a": "b"}, "ports": [{"port": 8088}]`)
		team := map[string]string{"ns": "/team"} // may use only the default pool
		for _, c := range []struct {
			cluster spec.Cluster
			want    string // the ports, their pools and the addresses in the status
		}{
			{spec.Cluster{}, "[8088] [default] [1Proxy 2Proxy]"},
			{spec.Cluster{Pools: []string{"gpu"}}, "[8088] [gpu] []"},
			{spec.Cluster{Pools: []string{"gpu"}, PublishOnAllNodes: true}, "[8088] [] [1Proxy 2Proxy]"},
			{spec.Cluster{Pools: []string{"all"}, Namespaces: team}, "[8088] [default] [1Proxy 2Proxy]"},
			{spec.Cluster{Pools: []string{"gpu"}, Namespaces: team}, "[] [] []"},
		} {
			c.cluster.Name, c.cluster.Expose = "k", []string{spec.ExposeAll}
			h.restart(c.cluster)
			if got := fmt.Sprint(h.ports("web"), h.record("web").Pools, h.addresses("services", "web")); got != c.want {
				h.Errorf("%+v: got %s, want %s", c.cluster, got, c.want)
			}
		}
	})
}
