package clusters

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/kubernetes/controlplane"
	"muster/node/frameworks/kubernetes/spec"
	"muster/node/frameworks/services"
	"muster/node/netmap"
)

// editAPIServer changes the API server's service as an admin would.
func (h *harness) editAPIServer(edit func(*definition.App)) {
	h.withServices(func(s *services.Scheduler) {
		api := *s.App(controlplane.API.ID(spec.Default()))
		edit(&api)
		if _, err := s.Apply(time.Now(), services.Change{api.ID: &api}, true); err != nil {
			h.Fatal(err)
		}
	})
}

func (h *harness) apiServerVersion() (version string) {
	h.withServices(func(s *services.Scheduler) { version = s.App(controlplane.API.ID(spec.Default())).Version })
	return version
}

func TestBaselineIsTheDefaultAndCanBeChanged(t *testing.T) {
	runTest(t, func(h *harness) {
		expect := func(when string, baseline, lacksLevel bool) {
			t.Helper()
			h.settle()
			if got, lacks := h.status().Cluster.Baseline, h.access.LacksDefaultLevel(); got != baseline || lacks != lacksLevel {
				t.Errorf("%s: got the baseline %t, and the API server lacks a default level: %t", when, got, lacks)
			}
		}
		h.create()
		expect("at first", true, false)

		h.request("PATCH", "/default", `{"baseline": false}`, http.StatusOK)
		expect("when switched off", false, true)
		if stored := string(h.stored()["default"]); !strings.Contains(stored, `"baseline":false`) {
			t.Errorf("the migration could not tell the admin's choice from an absent field in %s", stored)
		}

		version := h.apiServerVersion()
		h.request("PATCH", "/default", `{"baseline": true}`, http.StatusOK)
		expect("when switched on", true, true)
		if h.apiServerVersion() != version {
			t.Error("switching the baseline on has restarted the API server")
		}

		h.editAPIServer(func(api *definition.App) {
			api.Args = append(slices.Clone(api.Args), "--", "--admission-control-config-file=/own.yaml")
		})
		expect("with an admin's configuration", true, false)
	})
}

func TestMetricsAPIDoesNotDependOnTheBaseline(t *testing.T) {
	runTest(t, func(h *harness) {
		h.create()
		h.request("PATCH", "/default", `{"baseline": false}`, http.StatusOK)
		h.services = map[string]*netmap.Service{controlplane.API.Host(spec.Default()): {
			VIP:      netip.MustParseAddr("10.214.0.1"),
			Backends: []netmap.Backend{{Address: netip.MustParseAddr("10.213.0.2"), State: netmap.Ready}},
		}}
		h.electLeader()
		h.settle()
		c, err := h.leader.Supervisor().find("default")
		if err != nil {
			t.Fatal(err)
		}
		got := c.metrics.warnings()
		if len(got) != 2 || !strings.Contains(got[0], "rebuild the node image") || !strings.Contains(got[1], "cannot register") {
			t.Errorf("got the warnings %q, want those of failed attempts to serve and to register", got)
		}
	})
}
