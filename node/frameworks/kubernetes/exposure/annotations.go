package exposure

import (
	"regexp"
	"strings"
)

var (
	controllerAnnotation = regexp.MustCompile(`(ingress|nginx|haproxy|konghq|apisix|traefik)[^/]*/`)

	// accessAnnotation matches whole words that indicate access control under any domain.
	accessAnnotation = regexp.MustCompile(`(?i)\..*/(.*[-_.])?((o|basic|forward)?auth([nz2]|entication|orization)?|jwt|oidc|saml|mtls|` +
		`(white|black|allow|deny|block)[-_]?list|source[-_]?ranges?|cidrs)($|[-_.])`)

	// controllerAccessAnnotation matches names that may restrict access only if they are for an ingress controller.
	controllerAccessAnnotation = regexp.MustCompile(`/(polic(y|ies)$|allowed_|config-|http-(allow|block)-|` +
		`.*(auth|jwt|(white|black|allow|deny)-?list|cidrs|middlewares|plugin|snippet|client[-_]ca|tls\.options))`)
)

// mayRestrictAccess reports whether the controller that an annotation is meant for may deny requests because of it.
func mayRestrictAccess(key, value string) bool {
	switch _, name, _ := strings.Cut(key, "/"); name + "=" + value {
	case "whitelist-source-range=0.0.0.0/0,::/0", // cert-manager sets this on the Ingress for a challenge
		"allow_public_unauthenticated_access=true", "enable-global-auth=false":
		return false
	}
	return accessAnnotation.MatchString(key) || controllerAnnotation.MatchString(key) && controllerAccessAnnotation.MatchString(key)
}

// usesRegex reports whether an annotation makes the paths regular expressions, by its name or as a path type.
func (i *ingress) usesRegex() bool {
	for key, value := range i.Annotations {
		byName := strings.HasSuffix(key, "regex") && value != "false"
		byValue := strings.Contains(key, "path") && strings.Contains(strings.ToLower(value), "regex")
		if controllerAnnotation.MatchString(key) && (byName || byValue) {
			return true
		}
	}
	return false
}
