package clusters

import (
	"net/http"
	"net/netip"
	"testing"

	"muster/node/frameworks/kubernetes/controlplane"
	"muster/node/frameworks/kubernetes/extenderlink"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/frameworks/services"
	"muster/node/netmap"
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

func TestOnlyClustersWithTheBaselineHaveTheMetricsAPI(t *testing.T) {
	for _, baseline := range []bool{false, true} {
		runTest(t, func(h *harness) {
			h.baseline = baseline
			h.create()
			instance := netip.MustParseAddr("10.213.0.2")
			h.baseline, h.services = true, map[string]*netmap.Service{controlplane.API.Host(spec.Default()): {
				VIP: netip.MustParseAddr("10.214.0.1"), Backends: []netmap.Backend{{Address: instance, State: netmap.Ready}},
			}}
			h.electLeader()
			h.settle()
			c, err := h.leader.Supervisor().find("default")
			if err != nil {
				t.Fatal(err)
			}
			_, serves := h.dials.entries()[netip.AddrPortFrom(instance, extenderlink.Port).String()]
			if registers := c.metrics.failure.String() != ""; serves != baseline || registers != baseline {
				t.Errorf("baseline: %t; tries to serve: %t; tries to register: %t", baseline, serves, registers)
			}
		})
	}
}
