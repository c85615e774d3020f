package definition

import (
	"net/url"
	"strings"
)

const (
	maxAllowedAddresses = 1000
	// The range of rateLimit.perSecond. The lowest rate is a little less than one request per hour.
	minRequestRate = 0.0002
	maxRequestRate = 1e6
)

func (v *violations) allowedAddresses(at string, addresses []string) {
	if !v.atMost(at, len(addresses), maxAllowedAddresses) {
		return
	}

	for i, text := range addresses {
		if network := parseNetwork(text); !network.IsValid() || network.Addr().Is4In6() {
			v.add(item(at, i), "got %s, expected an IP address or a network such as 192.0.2.0/24", quote(text))
		}
	}
}

// routeAccess checks the fields that decide which requests an HTTP route admits.
func (v *violations) routeAccess(at string, e Expose) {
	if l := e.RateLimit; l != nil {
		v.between(at+"/rateLimit/perSecond", l.PerSecond, minRequestRate, maxRequestRate)
		v.between(at+"/rateLimit/burst", float64(l.Burst), 0, maxRequestRate)
	}
	if e.Login == "" {
		return
	}

	if e.PasswordSecret != "" {
		v.add(at+"/login", "cannot be combined with passwordSecret %s: remove one of them", quote(e.PasswordSecret))
	}
	if Path(e.Login, "/") != e.Login {
		v.add(at+"/login", "got %s, expected the absolute ID of a group, such as /shop", quote(e.Login))
	} else if reason := CheckGroupID(e.Login); reason != "" {
		v.add(at+"/login", "%s", reason)
	}
}

// routeForwarding checks the fields that decide where an HTTP route sends a request.
func (v *violations) routeForwarding(at string, e Expose) {
	if e.StripPath && e.Path == "" {
		v.add(at+"/stripPath", "got true, but the route has no path to remove")
	}
	if e.CanaryPercent != nil {
		v.between(at+"/canaryPercent", float64(*e.CanaryPercent), 0, 100)
	}
	if e.RedirectTo == "" {
		return
	}

	target, err := url.Parse(e.RedirectTo)
	switch {
	case err != nil, len(e.RedirectTo) > maxPath, !isRedirectTarget(target), strings.ContainsAny(e.RedirectTo, "?# "):
		v.add(at+"/redirectTo", "got %s, expected a URL such as https://www.example.org, without a query",
			quote(e.RedirectTo))
	case strings.ToLower(target.Host)+strings.TrimRight(target.Path, "/") == e.Address():
		v.add(at+"/redirectTo", "got %s, which leads back to this route; to require HTTPS, set redirectHttp",
			quote(e.RedirectTo))
	case e.Sticky, e.CanaryPercent != nil, e.Protocol != "":
		v.add(at+"/redirectTo", "forwards no requests, so it cannot be combined with protocol, sticky or canaryPercent")
	}
}

func isRedirectTarget(u *url.URL) bool {
	return (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil
}
