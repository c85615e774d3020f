package exposure

import (
	"path"
	"strings"
)

// The lists hold patterns for path.Match, which are separated by white space.
const (
	// toolDomains are those of programs that do not decide who may send a request.
	toolDomains = `kubernetes.io kubectl.kubernetes.io app.kubernetes.io *config.kubernetes.io config.k8s.io
		service.kubernetes.io service.beta.kubernetes.io external-dns.*kubernetes.io *cert-manager.io *helm.sh
		*.argoproj.io *fluxcd.io *.cattle.io kapp.k14s.io pulumi.com prometheus.io keel.sh *.stakater.com
		gethomepage.dev hajimari.io app.quarkus.io app.gitlab.com *.spinnaker.io *werf.io *.kyverno.io checksum muster`

	controllerDomains = `*ingress* *nginx* *haproxy* *konghq* *apisix* *traefik* *contour* *ambassador* *ngrok*
		*higress* *bunkerweb* zalando.org *cloud.google.com`

	// harmlessSettings are the controllers' annotations, as NAME=VALUE, without which no additional client gets access.
	harmlessSettings = `*body-size=* *-timeout=* timeout-*=* proxy-buffer*=* proxy-request-buffering=* *buffer-size=*
		proxy-http-version=* proxy-next-upstream*=* *ssl-redirect=* redirect-to-https=* from-to-www-redirect=* hsts*=*
		ssl-policy=* enable-cors=* cors-*=* affinity*=* session-cookie-*=* service.sticky.*=* load-balance=*
		upstream-hash-by=* service-upstream=* service.nativelb=* service.passhostheader=* service.serversscheme=*
		backend-protocol=* websocket-services=* allow_websockets=* enable-access-log=* canary*=* app-root=* neg=*
		use-regex=* rewrite-target=_ rewrite-target=_$[12] router.priority=* router.tls=* router.tls.certresolver=*
		router.tls.domains.*=* router.entrypoints=web router.entrypoints=websecure router.entrypoints=web,websecure
		router.entrypoints=websecure,web whitelist-source-range=0.0.0.0_0,::_0 enable-global-auth=false
		allowlist-source-range=0.0.0.0_0,::_0 proxy-*-size=* proxy-redirect-*=* connection-proxy-header=* server-alias=*
		x-forwarded-prefix=* *opentelemetry*=* router.observability.*=* service.serverstransport=* healthcheck-*=*
		allow_public_unauthenticated_access=true` // _ also stands for a slash

	// accessWords indicate access control in the name of an annotation of any other domain.
	accessWords = `*-auth-* *-auth[nz2]-* *-oauth* *-basicauth* *-forwardauth* *-authentication-* *-authorization-* *-jwt-*
		*-oidc-* *-saml-* *-mtls-* *-white*list-* *-black*list-* *-allow*list-* *-deny*list-* *-block*list-*
		*-source*range* *-cidrs-*`
)

// annotationKind tells what ignoring an annotation can cause.
type annotationKind int

const (
	unrelatedAnnotation annotationKind = iota
	harmlessAnnotation                 // an ingress controller's setting that restricts nothing
	unknownAnnotation
	accessAnnotation // it may restrict access
)

func classifyAnnotation(key, value string) annotationKind {
	domain, name, qualified := strings.Cut(strings.ToLower(key), "/")
	switch {
	case !qualified || matchesAny(toolDomains, domain): // Kubernetes reserves keys without a domain for users
		return unrelatedAnnotation
	case matchesAny(controllerDomains, domain):
		if matchesAny(harmlessSettings, name+"="+strings.NewReplacer("/", "_", " ", "").Replace(value)) {
			return harmlessAnnotation
		}
		return accessAnnotation
	case matchesAny(accessWords, "-"+strings.NewReplacer("_", "-", ".", "-").Replace(name)+"-"):
		return accessAnnotation
	}
	return unknownAnnotation
}

func matchesAny(patterns, text string) bool {
	for pattern := range strings.FieldsSeq(patterns) {
		if matched, _ := path.Match(pattern, text); matched { // the patterns are valid
			return true
		}
	}
	return false
}
