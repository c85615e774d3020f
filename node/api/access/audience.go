package access

import (
	"net/http"

	"muster/node/leader"
	"muster/offers/acl"
)

// CheckAudience returns an error if a principal is a user outside a route's audience. Other principals are limited only
// by the ACLs.
func CheckAudience(rules *acl.Rules, rt *leader.Route, r *http.Request, principal string) error {
	if g, isUser := rules.Grant(principal); isUser && !includes(rt.Audience, g) {
		return leader.Errorf(http.StatusForbidden, "User '%s' is not authorized to %s %.200s (role: %s)",
			principal, r.Method, r.URL.Path, g)
	}
	return nil
}

func includes(a leader.Audience, g acl.Grant) bool {
	groups := a == leader.Everyone || a == leader.Deployers
	viewers := a == leader.Everyone || a == leader.ClusterReaders
	switch {
	case a == leader.Members:
		return false
	case g.Role == acl.Admin:
		return true
	case a == leader.Admins, g.Group != "" && !groups:
		return false
	}
	return g.Role == acl.Deployer || g.Role == acl.Viewer && viewers
}
