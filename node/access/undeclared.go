package access

import (
	"net/http"

	"muster/node/audit"
	"muster/node/leader"
)

const undeclared leader.Audience = -1

// Undeclared returns routes for handlers that have no declaration yet. The tables of this package apply to them.
func Undeclared(handlers map[string]http.Handler) (out []leader.Route) {
	for pattern, h := range handlers {
		out = append(out, leader.Route{Pattern: pattern, Audience: undeclared,
			Handle: func(w http.ResponseWriter, r *http.Request) error { h.ServeHTTP(w, r); return nil }})
	}
	return out
}

func fromTables(r *http.Request) *leader.Route {
	rt := &leader.Route{Audit: leader.AuditNever}
	if h, _ := audiences().Handler(r); h != nil {
		if a, ok := h.(audience); ok {
			rt.Audience = map[audience]leader.Audience{everyone: leader.Everyone, deployers: leader.Deployers,
				clusterReaders: leader.ClusterReaders, clusterDeployers: leader.ClusterDeployers}[a]
		}
	}
	_, pattern := dryRunRoutes().Handler(r)
	rt.DryRun = pattern != ""
	if jsonErrorPath.MatchString(r.URL.Path) {
		rt.Errors = leader.JSONErrors
	}
	if audit.MayChange(r) {
		rt.Audit = leader.AuditAlways
	}
	return rt
}
