package builtin

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/offers/tenant"
)

type vacateFeature func(context.Context) error

func (vacateFeature) Routes() []feature.Route      { return nil }
func (vacateFeature) Gauges(func(string, float64)) {}

func (f vacateFeature) Lead(term *feature.Term) {
	watchTenants(term, f, slog.New(slog.DiscardHandler))
}

func TestNodePortsAreVacatedAfterElectionFailureAndRelevantCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		term, end := featuretest.Terms(featuretest.NewLog()).Begin(t.Context(), 1, vacateFeature(func(context.Context) error {
			if calls.Add(1) == 1 {
				return errors.New("scheduler unavailable")
			}
			return nil
		}))
		defer end()
		if time.Sleep(time.Hour); calls.Load() != 2 {
			t.Fatalf("got %d calls, want one failure and one retry", calls.Load())
		}
		for store, want := range map[string]int32{exposed.Store: 1, tenant.Store: 1, acl.UsersStore: 1, services.Store: 0} {
			before, entry := calls.Load(), &registry.Entry{Store: &store, Key: new("a"), Value: []byte("{}")}
			if err := term.Commit(t.Context(), registry.UpdateEntriesOp(entry)); err != nil {
				t.Fatal(err)
			}
			if synctest.Wait(); calls.Load()-before != want {
				t.Errorf("%s: got %d calls, want %d", store, calls.Load()-before, want)
			}
		}
	})
}

func TestExistingServiceGetsItsTeamWithoutNodePorts(t *testing.T) {
	entries := map[string][]byte{"service/shop/db": []byte(`{"app":{"id":"/shop/db","cmd":"x","instances":0}}`)}
	cluster := placementtest.Cluster{Tenants: func() tenant.Directory {
		return tenant.NewDirectory(nil, acl.Grants{"ann": {Role: acl.Deployer, Group: "/shop"}})
	}}
	s, err := services.New([32]byte{}, entries, placementtest.Policy(&cluster))
	if err != nil {
		t.Fatal(err)
	}
	if err := new(Schedulers).applyTenantsTo(s, time.Now(), exposed.Claims{}); err != nil {
		t.Fatal(err)
	}

	writes, _, _ := s.TakeOutput()
	for _, e := range writes {
		entries[e.GetKey()] = e.Value
	}
	if d := services.NetworkDefinitions(entries); len(d) != 1 || d[0].Team != "/shop" {
		t.Errorf("got %+v, want the team /shop", d)
	}
}

type schedulerFunc func() error

func (f schedulerFunc) Do(context.Context, func(*services.Scheduler, time.Time) error) error {
	return f()
}

func TestNodePortIsReservedBeforeTheSchedulerIsAwaited(t *testing.T) {
	for _, failure := range []error{nil, context.Canceled} {
		var r portReservation
		var during []uint64
		err := r.reserve(t.Context(), []route.Published{{Port: 31500}}, schedulerFunc(func() error {
			during = r.claims().NodePorts()
			return failure
		}))
		if after := r.claims().NodePorts(); !errors.Is(err, failure) || len(during) != 1 || (len(after) == 1) != (err == nil) {
			t.Errorf("got %v, with the ports %v during the wait and %v after it", err, during, after)
		}
	}
}
