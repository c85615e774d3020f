package exposure

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/netmap/route"
)

const webBackend = `{"service": {"name": "web", "port": {"name": "http"}}}`

func rule(host, pathType, path string) string {
	return fmt.Sprintf(`"rules": [{"host": %q, "http": {"paths": [{"pathType": %q, "path": %q, "backend": %s}]}}]`,
		host, pathType, path, webBackend)
}

func (h *harness) routes() (all []string) {
	for _, r := range h.record("web").Routes {
		all = append(all, fmt.Sprint(r.Host, r.Path, ":", r.Port))
	}
	return all
}

func TestIngressesBecomeRoutes(t *testing.T) {
	root, fallback := rule("a.test", "Prefix", "/"), `"defaultBackend": `+webBackend
	for _, c := range []struct{ spec, annotation, routes, problem string }{
		{root, "", "[a.test:80]", ""},
		{rule("a.test", "Exact", "/x/"), "", "[a.test=/x/:80]", ""},
		{rule("", "ImplementationSpecific", "/x/"), "", "[*/x:80]", ""},
		{fallback, "", "[*:80]", ""},
		{rule("a.test", "Prefix", "/x") + "," + fallback, "", "[a.test/x:80 a.test:80 *:80]", ""},
		{root + `, "ingressClassName": "muster"`, "", "[a.test:80]", ""},
		{root + `, "ingressClassName": "nginx"`, "", "[]", ""},
		{root, `"kubernetes.io/ingress.class": "nginx"`, "[]", ""},
		{root, `"nginx.ingress.kubernetes.io/proxy-body-size": "1m"`, "[a.test:80]", ""},
		{root, `"nginx.ingress.kubernetes.io/whitelist-source-range": "0.0.0.0/0,::/0"`, "[a.test:80]", ""},
		{rule("shop.test", "Prefix", "/login"), "", "[]", "/shop uses it"},
		{rule("x.preview.test", "Prefix", "/"), "", "[]", "/shop uses it"},
		{`"defaultBackend": {"resource": {}}`, "", "[]", "not a Service"},
	} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", webPort)
			h.apply("ingresses", "in", c.spec, c.annotation)
			h.expect(c.spec, h.routes(), c.routes)
			h.expect(c.spec, fmt.Sprint(h.addresses("ingresses", "in")) == "[1]", fmt.Sprint(c.routes != "[]"))
			h.expectProblem(c.problem)
		})
	}
}

func TestIngressYieldsToOtherControllers(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("ingresses", "in", rule("a.test", "Prefix", "/"))
		h.expect("routes without a Service", h.routes(), "[a.test:0]")
		h.apply("ingresses", "later", strings.ReplaceAll(rule("a.test", "Prefix", "/"), "web", "other"))
		h.expectProblem("the Ingress ns/in uses it")
		h.Put("ingresses", `{"metadata": {"namespace": "ns", "name": "in", "uid": "in"},
			"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.9"}]}}}`)
		advance(rewriteInterval / 2)
		h.expect("overwritten status", h.addresses("ingresses", "in"), "[9]")
		advance(rewriteInterval)
		h.expect("repaired status", h.addresses("ingresses", "in"), "[1]")
		h.apply("ingressclasses", "nginx", `"controller": "other"`, `"ingressclass.kubernetes.io/is-default-class": "true"`)
		h.apply("ingresses", "in", rule("a.test", "Prefix", "/")+`, "ingressClassName": "nginx"`)
		h.expect("with another class", append(h.routes(), h.addresses("ingresses", "in")...), "[]")
	})
}

func TestIngressUsesOnlyValidSecretsOfItsNamespaceWithinLimit(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	cert, certErr := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, key.Public(), key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}
	encode := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	runTest(t, func(h *harness) {
		h.apply("ingresses", "in", rule("a.test", "Prefix", "/")+`, "tls": [{"hosts": ["*.test", "shop.test"], "secretName": "s"}]`)
		for _, c := range []struct {
			namespace string
			key       []byte
			want      string
		}{{"other", private, "[cluster 0]"}, {"ns", nil, "[cluster 0]"}, {"ns", private, "[secret 1]"}} {
			h.Put("secrets", fmt.Sprintf(`{"metadata": {"namespace": %q, "name": "s"}, "data": {"tls.crt": %q, "tls.key": %q}}`,
				c.namespace, encode("CERTIFICATE", cert), encode("PRIVATE KEY", c.key)))
			advance(time.Second)
			h.expect("source and certificates", []any{h.record("web").Routes[0].Certificate, len(h.record("web").Certificates)}, c.want)
		}

		// This leaves space for the two routes, but not for the certificate.
		h.apply("ingresses", "large", rule("b.test", "Prefix", "/"+strings.Repeat("x", maxIngressBytes-2*routeBytes-100)))
		h.apply("ingresses", "last", rule("c.test", "Prefix", "/"))
		h.expect("routes and certificates at the limit", []int{len(h.routes()), len(h.record("web").Certificates)}, "[2 0]")
		h.expectProblem("exceed 4 MiB")
	})
}

func TestRestrictedPathIsNotServedByShorterPath(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", webPort)
		h.apply("ingresses", "public", rule("a.test", "Prefix", "/"))
		h.apply("ingresses", "admin", rule("a.test", "Prefix", "/admin"), `"nginx.ingress.kubernetes.io/auth-type": "basic"`)
		h.expect("routes", slices.Sorted(slices.Values(h.routes())), "[a.test/admin:0 a.test:0]")
		h.expect("served routes", h.servedRoutes(), "[]")
		h.expect("addresses", h.addresses("ingresses", "admin"), "[]")
		h.expectProblem("does not enforce")
	})
}

func (h *harness) servedRoutes() (all []string) {
	for _, r := range h.record("web").Routes {
		if r.Port != 0 || r.PortIndex >= 0 {
			all = append(all, r.Host+r.Path)
		}
	}
	return all
}

func TestRestrictedIngressClosesRoutesThatMayServeItsPaths(t *testing.T) {
	const older, newer = 2001, 2003
	for _, c := range []struct {
		namespace, host, path string
		year                  int
		class, served         string
	}{
		{"ns", "a.test", "/admin(/|$)(.*)", newer, "", "[]"},
		{"ns", "a.test", "/admin", newer, "", "[]"}, // Traefik also matches /admin.php
		{"ns", "*.test", "/admin", newer, "", "[]"},
		{"ns", "", "/admin", newer, "", "[]"},
		{"ns", "b.test", "/.*", newer, "", "[a.test]"},
		{"other", "", "/admin", older, "", "[a.test]"},
		{"other", "a.test", "/.*", older, "", "[]"},
		{"other", "a.test", "/.*", newer, "", "[a.test]"},
		{"ns", "a.test", "/", older, "", "[]"}, // as with a canary, which inherits the access rules
		{"ns", "a.test", "/admin", newer, "internal", "[]"},
		{"ns", "b.test", "/admin", newer, "internal", "[a.test]"},
		{"ns", "a.test", "/", newer, "internal", "[]"},
		{"ns", "*.test", "/", newer, "internal", "[]"},
		{"ns", "", "/admin", newer, "internal", "[]"},
		{"ns", "", "/", newer, "tailscale", "[a.test]"},
		{"ns", "", "/", newer, "", "[]"},
		{"other", "a.test", "/admin", older, "internal", "[a.test]"},
	} {
		runTest(t, func(h *harness) {
			const object = `{"metadata": {"namespace": %q, "name": %q, "uid": %[2]q,
				"creationTimestamp": "%d-01-01T00:00:00Z", "annotations": {%s}}, "spec": {%s}}`
			annotations := `"nginx.ingress.kubernetes.io/auth-type": "basic"`
			if c.class != "" {
				annotations = `"kubernetes.io/ingress.class": "` + c.class + `"`
			}
			h.Put("ingresses", fmt.Sprintf(object, "ns", "public", older+1, "", rule("a.test", "Prefix", "/")))
			h.Put("ingresses", fmt.Sprintf(object, c.namespace, "admin", c.year, annotations, rule(c.host, "Prefix", c.path)))
			h.apply("services", "web", webPort)
			h.expect(fmt.Sprint(c), h.servedRoutes(), c.served)
		})
	}
}

func TestRestrictedPathBeyondSizeLimitClosesItsHost(t *testing.T) {
	for annotation, want := range map[string]string{"": "2", `"haproxy-ingress.github.io/auth-secret": "s"`: "1"} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", webPort)
			h.apply("ingresses", "a", rule("a.test", "Prefix", "/"))
			h.apply("ingresses", "b", rule("b.test", "Prefix", "/"+strings.Repeat("x", maxIngressBytes-2*routeBytes-100)))
			h.apply("ingresses", "c", rule("a.test", "Prefix", "/admin"), annotation)
			h.expect("routes", len(h.routes()), "2")
			h.expect("served routes", len(h.servedRoutes()), want)
		})
	}
}

func TestIngressIsClosedUnlessItsAnnotationsAreKnownToBeHarmless(t *testing.T) {
	for _, c := range []struct{ class, onIngress, onService, problem string }{
		{"", `"meta.helm.sh/release-name": "a", "note": "b"`, `"metallb.io/address-pool": "a"`, ""},
		{"", `"proxy.example/guard": "staff"`, "", "unknown annotation proxy.example/guard"},
		{"muster", `"example.org/owner": "ann"`, "", ""},
		{"muster", "", `"konghq.com/plugins": "key"`, "konghq.com/plugins of the Service web"},
	} {
		runTest(t, func(h *harness) {
			h.apply("services", "web", webPort, c.onService)
			h.apply("ingresses", "in", rule("a.test", "Prefix", "/")+`, "ingressClassName": "`+c.class+`"`, c.onIngress)
			h.expect(fmt.Sprint(c), len(h.servedRoutes()) > 0, fmt.Sprint(c.problem == ""))
			h.expectProblem(c.problem)
		})
	}
}

func TestIngressWithoutClassNeedsADefaultAmongSeveralControllers(t *testing.T) {
	runTest(t, func(h *harness) {
		h.apply("services", "web", webPort)
		h.apply("ingressclasses", "traefik", `"controller": "other"`)
		h.apply("ingresses", "in", rule("a.test", "Prefix", "/"))
		h.expect("routes", h.routes(), "[]")
		h.expectProblem("several controllers")
		h.Put("ingresses", `{"metadata": {"namespace": "ns", "name": "solver", "labels": {"`+challengeLabel+`": "true"}},
			"spec": {"ingressClassName": "traefik", `+rule("a.test", "Exact", "/token")+`}}`)
		h.apply("ingressclasses", "muster", `"controller": "muster/ingress"`, `"ingressclass.kubernetes.io/is-default-class": "true"`)
		h.expect("routes as the default, despite a challenge", h.servedRoutes(), "[a.test]")
	})
}

func TestCommonAnnotationsLeaveAnIngressWithoutClassServed(t *testing.T) {
	const nginx, traefik = " nginx.ingress.kubernetes.io/", " traefik.ingress.kubernetes.io/"
	for annotation := range strings.FieldsSeq(`cert-manager.io/cluster-issuer=acme kubernetes.io/tls-acme=true
		argocd.argoproj.io/sync-wave=1 objectset.rio.cattle.io/id=a external-dns.alpha.kubernetes.io/target=a.test
		ingress.kubernetes.io/ssl-redirect=false app.quarkus.io/commit-id=a app.gitlab.com/env=a hajimari.io/icon=a
		moniker.spinnaker.io/application=a project.werf.io/name=a policies.kyverno.io/last-applied-patches=a
		alb.ingress.kubernetes.io/healthcheck-path=/health` +
		traefik + "router.tls=true" + traefik + "router.observability.accesslogs=false" +
		traefik + "service.serverstransport=slow@kubernetescrd" + nginx + "proxy-max-temp-file-size=0" +
		nginx + "proxy-busy-buffers-size=16k" + nginx + "connection-proxy-header=keep-alive" + nginx + "server-alias=b.test" +
		nginx + "x-forwarded-prefix=/a" + nginx + "proxy-redirect-from=off" + nginx + "enable-opentelemetry=true" +
		nginx + "whitelist-source-range=0.0.0.0/0,::/0" + nginx + "allowlist-source-range=0.0.0.0/0,::/0") {
		runTest(t, func(h *harness) {
			key, value, _ := strings.Cut(annotation, "=")
			h.apply("services", "web", webPort, fmt.Sprintf("%q: %q", key, value))
			h.apply("ingresses", "in", rule("a.test", "Prefix", "/"), fmt.Sprintf("%q: %q", key, value))
			h.expect(annotation, h.servedRoutes(), "[a.test]")
		})
	}
}

func TestClassOfAnotherNameCanUseMuster(t *testing.T) {
	runTest(t, func(h *harness) {
		definition := rule("a.test", "Prefix", "/") + `, "ingressClassName": "traefik"`
		h.apply("services", "web", webPort)
		h.apply("ingressclasses", "traefik", `"controller": "muster/ingress"`)
		h.apply("ingresses", "in", definition)
		h.apply("ingresses", "without-class", rule("b.test", "Prefix", "/"))
		h.expect("routes", h.servedRoutes(), "[a.test b.test]")
		h.apply("ingresses", "in", definition, `"traefik.ingress.kubernetes.io/router.middlewares": "login"`)
		h.expect("routes with a middleware", h.servedRoutes(), "[b.test]")
	})
}

func TestCanaryDoesNotTakeThePathOfItsMainIngress(t *testing.T) {
	runTest(t, func(h *harness) {
		root := rule("a.test", "Prefix", "/")
		h.apply("services", "web", webPort)
		h.apply("ingresses", "canary", strings.ReplaceAll(root, "web", "next"), `"nginx.ingress.kubernetes.io/canary": "true"`)
		h.apply("ingresses", "main", root)
		h.expect("routes", h.servedRoutes(), "[a.test]")
		h.expectProblem("the Ingress ns/main uses it")
	})
}

func TestIngressesOfOneNamespaceCanRepeatARoute(t *testing.T) {
	const login = `"traefik.ingress.kubernetes.io/router.middlewares": "login"`
	for _, c := range []struct{ namespace, first, second, want, problem string }{
		{"ns", "", "", "[[a.test] true [1]]", ""},
		{"other", "", "", "[[a.test] false []]", "ns/http uses it"},
		{"ns", login, "", "[[] false []]", "does not enforce"},
		{"ns", "", login, "[[] false []]", "does not enforce"},
	} {
		runTest(t, func(h *harness) {
			root := rule("a.test", "Prefix", "/")
			h.apply("ingresses", "http", root, c.first)
			h.Put("ingresses", fmt.Sprintf(`{"metadata": {"namespace": %q, "name": "https", "uid": "https", "annotations": {%s}},
				"spec": {"tls": [{}], %s}}`, c.namespace, c.second, root))
			h.apply("services", "web", webPort)
			usesTLSEntry := h.record("web").Routes[0].Certificate == route.AutoCertificate
			h.expect(fmt.Sprint(c), []any{h.servedRoutes(), usesTLSEntry, h.addresses("ingresses", "https")}, c.want)
			h.expectProblem(c.problem)
		})
	}
}
