package exposure

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/kubernetes/spec"
)

const (
	defaultClass = `"ingressclass.kubernetes.io/is-default-class": "true"`
	basicAuth    = `"nginx.ingress.kubernetes.io/auth-type": "basic"`
)

func TestSecondControllerLeavesServedIngressesOpen(t *testing.T) {
	for _, annotation := range []string{"", defaultClass} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", webPort)
			h.apply("ingresses", "in", rule("a.test", "Prefix", "/"))
			h.apply("ingressclasses", "traefik", `"controller": "other"`, annotation)
			h.expectProblem("")
			h.expect("warning", strings.Contains(h.List("events"), "until another controller"), "true")
			h.apply("ingresses", "new", rule("b.test", "Prefix", "/"))
			h.Delete("services", "web")
			h.restart(exposing(spec.ExposeAll))
			h.apply("services", "web", webPort)
			writes := h.writes
			advance(time.Minute)
			h.expect("routes, addresses and idle writes",
				[]any{h.servedRoutes(), h.addresses("ingresses", "in"), h.writes - writes}, "[[a.test] [1] 0]")
		})
	}
}

func TestRetainedIngressClosesWhenClaimedOrRestricted(t *testing.T) {
	const (
		same    = `"name": "in", "uid": "in", `
		status  = `"managedFields": [{"manager": %q, "fieldsV1": {"f:status": {"f:loadBalancer": {"f:ingress": {}}}}}]`
		address = `{"ip": "192.0.2.2"}`
	)
	for _, c := range []struct{ metadata, address, want string }{
		{same + fmt.Sprintf(status, "traefik"), address, "[]"},
		{same + fmt.Sprintf(status, "traefik"), "", "[a.test]"},
		{same + fmt.Sprintf(status, "muster"), address, "[a.test]"},
		{same + `"managedFields": [{"manager": "helm", "fieldsV1": {"f:spec": {}}}]`, address, "[a.test]"},
		{same + `"annotations": {"kubernetes.io/ingress.class": "traefik"}`, "", "[]"},
		{same + `"annotations": {` + basicAuth + `}`, "", "[]"},
		{same + `"annotations": {"proxy.example/guard": "staff"}`, "", "[]"},
		{`"name": "in", "uid": "recreated"`, "", "[]"},
		{`"name": "same-host", "uid": "same-host"`, "", "[]"},
	} {
		runTest(t, func(h *harness) {
			root := rule("a.test", "Prefix", "/")
			h.apply("services", "web", webPort)
			h.apply("ingresses", "in", root)
			h.apply("ingressclasses", "traefik", `"controller": "other"`)
			h.apply("ingresses", "new", rule("b.test", "Prefix", "/"))
			h.Put("ingresses", fmt.Sprintf(`{"metadata": {"namespace": "ns", %s}, "spec": {%s},
				"status": {"loadBalancer": {"ingress": [%s]}}}`, c.metadata, root, c.address))
			advance(time.Second)
			h.expect(c.metadata, h.servedRoutes(), c.want)
		})
	}
}

func TestSecondControllerOpensNoClosedIngress(t *testing.T) {
	runTest(t, func(h *harness) {
		h.Put("ingresses", `{"metadata": {"namespace": "other", "name": "admin", "uid": "admin", "annotations": {`+basicAuth+`}},
			"spec": {`+rule("a.test", "Prefix", "/admin")+`}}`)
		h.apply("services", "web", webPort)
		h.apply("ingresses", "blocked", rule("a.test", "Prefix", "/"))
		h.apply("ingresses", "restricted", rule("b.test", "Prefix", "/"), basicAuth)
		h.apply("ingressclasses", "traefik", `"controller": "other"`)
		h.apply("ingresses", "restricted", rule("b.test", "Prefix", "/")) // the rule moves to the controller's configuration
		h.expect("routes", h.servedRoutes(), "[]")
	})
}

func TestRetainedIngressReopensAfterATrialOfAnotherController(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", webPort)
		h.apply("ingresses", "in", rule("a.test", "Prefix", "/"))
		h.apply("ingressclasses", "traefik", `"controller": "other"`)
		h.apply("ingresses", "trial", rule("a.test", "Prefix", "/")+`, "ingressClassName": "traefik"`)
		h.expect("routes during the trial", h.servedRoutes(), "[]")
		h.Delete("ingresses", "trial")
		advance(time.Second)
		h.expect("routes", h.servedRoutes(), "[a.test]")
	})
}
