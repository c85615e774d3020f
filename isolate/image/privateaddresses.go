package image

import (
	"encoding/hex"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// The registry client library rejects token services and redirects at private IP addresses, because a malicious
// registry could use them to reach internal services (SSRF). However, on-premises registries often use private
// addresses. To allow an address that is listed in insecure_registries, the transport hides it from the library. It
// replaces the address with a synthetic host name in responses, and restores the address in requests.

// aliasDomain is the suffix of the synthetic host names. It cannot be registered (RFC 6761).
const aliasDomain = ".muster.invalid"

// aliasAddresses replaces allowed IP addresses in the headers of a response with synthetic host names.
func (w *registryTransport) aliasAddresses(h http.Header) {
	if to, err := url.Parse(h.Get("Location")); err == nil && w.isAllowedAddress(to.Host) {
		to.Host = aliasOf(to)
		h.Set("Location", to.String())
	}
	for i, challenge := range h.Values("WWW-Authenticate") {
		before, rest, found := strings.Cut(challenge, `realm="`)
		realm, after, closed := strings.Cut(rest, `"`)
		if to, err := url.Parse(realm); found && closed && err == nil && w.isAllowedAddress(to.Host) {
			to.Host = aliasOf(to)
			h.Values("WWW-Authenticate")[i] = before + `realm="` + to.String() + `"` + after
		}
	}
}

// isAllowedAddress reports whether host is an IP address that is listed in insecure_registries.
func (w *registryTransport) isAllowedAddress(host string) bool {
	name, _, err := net.SplitHostPort(host)
	if err != nil {
		name = strings.Trim(host, "[]")
	}
	return net.ParseIP(name) != nil && slices.Contains(w.insecure, host)
}

func aliasOf(u *url.URL) string {
	name := hex.EncodeToString([]byte(u.Hostname())) + aliasDomain
	if port := u.Port(); port != "" {
		name = net.JoinHostPort(name, port)
	}
	return name
}

// resolveAlias returns the request with its synthetic host name, if it has one, changed back to the IP address.
func resolveAlias(r *http.Request) *http.Request {
	text, found := strings.CutSuffix(r.URL.Hostname(), aliasDomain)
	address, err := hex.DecodeString(text)
	if !found || err != nil {
		return r
	}
	to := *r.URL
	to.Host = string(address)
	if strings.Contains(to.Host, ":") {
		to.Host = "[" + to.Host + "]"
	}
	if port := r.URL.Port(); port != "" {
		to.Host += ":" + port
	}
	r = r.Clone(r.Context())
	r.URL, r.Host = &to, to.Host
	return r
}
