package nodesettings

import (
	"strings"

	"muster/node/config"
	"muster/node/fleet/profile"
)

func redactProfile(p *profile.Profile) {
	for key, text := range p.Values {
		if config.IsSecret(key, text) {
			p.Values[key] = profile.Redacted
		}
	}
}

func redactHistory(h *history) {
	for _, p := range h.Profiles {
		redactProfile(&p)
	}
}

// redactFailure removes the node's own message, which may quote a secret.
func redactFailure(r *profile.Record) { r.Failure, _, _ = strings.Cut(r.Failure, ":") }
