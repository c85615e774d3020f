package exposure

import (
	"fmt"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/spec"
)

func withGroups(kinds ...string) spec.Cluster {
	c := exposing(kinds...)
	c.Namespaces = map[string]string{"ns": "/team", "sibling": "/team", "rival": "/rival"}
	return c
}

func (h *harness) putIngress(namespace, name, created, annotations, spec string) {
	h.Put("ingresses", fmt.Sprintf(`{"metadata": {"namespace": %q, "name": %q, "uid": %[2]q, "creationTimestamp": %q,
		"annotations": {%s}}, "spec": {%s}}`, namespace, name, created, annotations, spec))
	advance(time.Second)
}

func TestGroupsRulesClosePortsAndRoutes(t *testing.T) {
	runTest(t, func(h *harness) {
		h.restart(withGroups(spec.ExposeAll))
		h.apply("services", "web", loadBalancer+webPort)
		h.expect("ports", h.ports("web"), "[30080]")
		h.expectProblem("port 80 is closed: denied by the group")
		h.apply("ingresses", "wild", rule("*.a.test", "Prefix", "/"))
		h.apply("ingresses", "own", rule("a.test", "Prefix", "/")+`, "defaultBackend": `+webBackend)
		h.expect("routes", h.routes(), "[a.test:80]")
		h.expectProblem("*.a.test/ is not routed: denied by the group")
	})
}

func TestOnlyAGroupsNamespacesShareItsHost(t *testing.T) {
	const restricted = `"nginx.ingress.kubernetes.io/auth-url": "x"`
	for _, test := range []struct {
		namespace, annotations, path string
		shared                       bool
	}{
		{"sibling", "", "/login", true}, {"rival", "", "/login", false}, {"default", "", "/login", false},
		{"rival", "", "/", false}, {"rival", restricted, "/login", false},
	} {
		runTest(t, func(h *harness) {
			h.restart(withGroups(spec.ExposeAll))
			h.apply("services", "web", webPort)
			h.putIngress("ns", "own", "2", "", rule("a.test", "Prefix", "/"))
			h.putIngress(test.namespace, "older", "1", test.annotations, rule("a.test", "Prefix", test.path))
			_, shared, err := h.table.Get("web." + test.namespace + ".kubernetes-k.l4lb.thisdcos.directory")
			h.expect(fmt.Sprint(test), []any{h.routes(), shared, err}, fmt.Sprintf("[[a.test:80] %t <nil>]", test.shared))
		})
	}
}

func TestGroupCannotTakeAHostOfAnotherWildcard(t *testing.T) {
	runTest(t, func(h *harness) {
		h.restart(withGroups(spec.ExposeAll))
		h.putIngress("default", "wild", "2", "", rule("*.b.test", "Prefix", "/"))
		h.putIngress("ns", "own", "1", "", rule("a.b.test", "Prefix", "/"))
		h.expect("routes", h.routes(), "[]")
		h.expectProblem("not in the same group")
	})
}

func TestPodsOfGroupsAreRecorded(t *testing.T) {
	for _, cluster := range []spec.Cluster{withGroups(spec.ExposeAll), withGroups(spec.ExposeNone)} {
		runTest(t, func(h *harness) {
			h.restart(cluster)
			for name, namespace := range map[string]string{"a": "ns", "b": "default", "mirror": "ns"} {
				h.Put("pods", fmt.Sprintf(`{"metadata": {"namespace": %q, "name": %q, "uid": %[2]q},
					"status": {"podIP": "10.0.0.2"}}`, namespace, name))
			}
			advance(time.Second)
			all, err := h.table.List()
			r := h.record(podsRecord)
			h.expect("record", []any{len(all), err, r.Path, len(r.Endpoints)}, "[1 <nil> /team/_kubernetes/k/ns 1]")
			h.restart(exposing(cluster.Expose...))
			h.expect("path without a group", h.record(podsRecord).Path, "")
		})
	}
}

func TestPodWithTheAddressOfItsNodeIsNotRecorded(t *testing.T) {
	runTest(t, func(h *harness) {
		h.restart(withGroups())
		h.Put("pods", `{"metadata": {"namespace": "ns", "name": "a", "uid": "a"}, "spec": {"hostNetwork": true},
			"status": {"podIP": "10.0.0.2"}}`)
		advance(time.Second)
		all, err := h.table.List()
		h.expect("records", []any{len(all), err}, "[0 <nil>]")
	})
}
