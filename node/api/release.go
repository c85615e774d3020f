package api

import (
	"net/http"
	"strconv"

	"muster/offers/registry/gate"
)

// checkRelease tells a CLI this node's format, and rejects one that is older than the previous release. It ignores the
// clients that name no format, such as frameworks, browsers and the CLI of 0.7.0.
func checkRelease(h http.Handler) http.Handler {
	return Handler(func(w http.ResponseWriter, r *http.Request) error {
		if format, err := strconv.Atoi(r.Header.Get(gate.Header)); err == nil {
			w.Header().Set(gate.Header, strconv.Itoa(int(gate.Current)))
			if format < int(gate.Previous) {
				return Errorf(http.StatusUpgradeRequired, "this CLI is too old for a node of muster %s, which needs "+
					"%s or later: install %[1]s on this machine", gate.CurrentRelease, gate.PreviousRelease)
			}
		}
		h.ServeHTTP(w, r)
		return nil
	})
}
