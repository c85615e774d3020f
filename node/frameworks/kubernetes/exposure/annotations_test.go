package exposure

import (
	"strings"
	"testing"
)

func TestAccessAnnotationsAreRecognizedByName(t *testing.T) {
	for want, annotations := range map[bool]string{
		true: `haproxy-ingress.github.io/oauth haproxy-ingress.github.io/denylist-source-range haproxy-ingress.github.io/config-backend
			k8s.apisix.apache.org/blocklist-source-range k8s.apisix.apache.org/plugin-config-name k8s.apisix.apache.org/http-block-methods
			ingress.pomerium.io/policy ingress.pomerium.io/allowed_users ingress.pomerium.io/allow_any_authenticated_user=true
			ingress.pomerium.io/tls_downstream_client_ca_secret ingress.pomerium.io/allow_public_unauthenticated_access=false
			traefik.ingress.kubernetes.io/router.middlewares traefik.ingress.kubernetes.io/router.tls.options konghq.com/plugins
			nginx.org/server-snippets unknown.example/auth-url unknown.example/ip_allowlist zalando.org/skipper-filter
			traefik.ingress.kubernetes.io/router.entrypoints=vpn alb.ingress.kubernetes.io/scheme=internal
			nginx.ingress.kubernetes.io/rewrite-target=/public/$1 nginx.ingress.kubernetes.io/enable-modsecurity=true`,
		false: `example.org/author checksum/auth helm.sh/resource-policy keel.sh/policy cert-manager.io/private-key-rotation-policy
			kubernetes.io/ingress.allow-http auth.example.org/owner alb.ingress.kubernetes.io/ssl-policy
			nginx.ingress.kubernetes.io/cors-allow-methods nginx.ingress.kubernetes.io/enable-global-auth=false
			ingress.pomerium.io/allow_websockets ingress.pomerium.io/allow_public_unauthenticated_access=true
			traefik.ingress.kubernetes.io/router.entrypoints=websecure nginx.ingress.kubernetes.io/rewrite-target=/$2`,
	} {
		for annotation := range strings.FieldsSeq(annotations) {
			if key, value, _ := strings.Cut(annotation, "="); (classifyAnnotation(key, value) == accessAnnotation) != want {
				t.Errorf("%s: got %t, want %t", annotation, !want, want)
			}
		}
	}
}
