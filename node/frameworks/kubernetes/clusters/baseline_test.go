package clusters

import (
	"net/http"
	"testing"

	"muster/node/frameworks/kubernetes/controlplane"
	"muster/node/frameworks/services"
)

func TestOnlyClustersCreatedWithTheDefaultHaveTheBaseline(t *testing.T) {
	for _, atCreation := range []bool{false, true} {
		runTest(t, func(h *harness) {
			h.baseline = atCreation
			h.create()
			h.baseline = true
			h.request("PATCH", "/default", `{"namespaces": {"shop": "/shop"}}`, http.StatusOK)
			h.settle()
			def := h.status().Cluster
			h.withServices(func(s *services.Scheduler) {
				_, set := s.App(controlplane.API.ID(def)).Env[controlplane.PodSecurityVariable]
				if def.Baseline != atCreation || set != atCreation || def.Namespaces["shop"] != "/shop" {
					t.Errorf("default at creation: %t; got %+v, variable set: %t", atCreation, def, set)
				}
			})
		})
	}
}
