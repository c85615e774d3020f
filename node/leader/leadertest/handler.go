package leadertest

import (
	"net/http"

	"muster/node/leader"
)

// Handler serves routes to any caller. Like a daemon, it rejects the dry runs that a route does not declare.
func Handler(routes []leader.Route) http.Handler {
	mux := leader.NewMux(routes...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rt := mux.Match(r); leader.IsDryRun(r) && rt.MayChange(r) && !rt.DryRun {
			rt.Errors.Write(w, leader.Errorf(http.StatusBadRequest, "this request does not support dryRun"))
			return
		}
		mux.ServeHTTP(w, r)
	})
}
