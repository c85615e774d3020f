package nodesettings

import (
	"strings"
	"testing"

	"muster/node/fleet/profile"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func TestMirrorWithPrefixNeedsFinishedUpgrade(t *testing.T) {
	simulate(t, func(w *world) {
		const body = `{"selector":{"nodes":["b"]},"values":{"docker_registry":"https://m.example/cache"}}`
		_, err := serve(w.feature.Routes(), "PUT", profile.ReportPath+"/profiles/p", body)
		if err == nil || !strings.Contains(err.Error(), "muster upgrade finish") {
			w.Errorf("got %v, want the path rejected", err)
		}
		w.call("PUT", "/profiles/p", strings.Replace(body, "cache", "", 1))

		w.check(w.feature.cfg.Terms.Current().Commit(w.Context(), registry.RaiseFormatOp(gate.Current)))
		w.call("PUT", "/profiles/p", body)
	})
}
