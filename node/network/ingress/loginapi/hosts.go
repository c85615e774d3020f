package loginapi

import (
	"bytes"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"muster/node/feature"
	"muster/node/frameworks/services"
	"muster/node/network/ingress/login"
	"muster/offers/registry"
)

// hostPattern is strict, because a wildcard route matches any first label, and the host becomes part of a URL.
const hostPattern = `^[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$`

const maxHostLength = 253

func checkRequest(r login.Request) error {
	if len(r.Host) > maxHostLength || !regexp.MustCompile(hostPattern).MatchString(r.Host) {
		return feature.Errorf(http.StatusBadRequest, "host: %.80q is not a DNS name in lower case", r.Host)
	}
	if port, err := strconv.ParseUint(r.Port, 10, 16); err != nil || port == 0 {
		return feature.Errorf(http.StatusBadRequest, "port: %.20q is not a port", r.Port)
	}
	if len(r.Challenge) != len(login.ChallengeOf("")) {
		return feature.Errorf(http.StatusBadRequest, "challenge: %.80q is not a SHA-256 hash", r.Challenge)
	}
	return nil
}

// loginGroups returns the field login of each route that serves a host. As in the proxy, a wildcard applies only to a
// host without routes of its own.
func (s server) loginGroups(host string) []string {
	_, parent, _ := strings.Cut(host, ".")
	wildcard := "*." + parent

	var entries map[string][]byte
	s.Terms.Read(func(state *registry.State) {
		entries = state.EntriesWithPrefix(services.Store, services.DefinitionKeyPrefix)
	})
	// Any user can send this request, so decode only the definitions that may have the host.
	maps.DeleteFunc(entries, func(_ string, value []byte) bool {
		return !bytes.Contains(value, []byte(`"`+host+`"`)) && !bytes.Contains(value, []byte(`"`+wildcard+`"`))
	})

	var groups, wildcardGroups []string
	hasOwnRoute := false
	for _, d := range services.NetworkDefinitions(entries) {
		for _, r := range d.Routes {
			hasOwnRoute = hasOwnRoute || r.Host == host
			if r.Login != "" && r.Host == host {
				groups = append(groups, r.Login)
			} else if r.Login != "" && r.Host == wildcard {
				wildcardGroups = append(wildcardGroups, r.Login)
			}
		}
	}
	if hasOwnRoute {
		return groups
	}
	return wildcardGroups
}
