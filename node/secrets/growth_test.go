package secrets

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/isolate/secret"
	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/limits"
	"muster/node/secrets/catalog"
	"muster/offers/registry"
)

// fill stores n secrets, each in a group of its own, without telling any Store.
func (c *cluster) fill(n int) {
	var entries []*registry.Entry
	put := func(key, value string) {
		entries = append(entries, &registry.Entry{Store: new(StoreName), Key: &key, Value: []byte(value)})
	}
	for i := range n {
		id, name := fmt.Sprint("id", i), fmt.Sprintf("/g%d/pw", i)
		put(recordKey(catalog.Secret, name), fmt.Sprintf(`{"kind":"secret","name":%q,"ids":{"1":%q}}`, name, id))
		put(dataKey(id, 0), "data")
	}
	c.check(c.state.Apply(registry.UpdateEntriesOp(entries...)))
}

func TestOperationOnOneItemDoesNotReadTheOthers(t *testing.T) {
	allocations := func(stored int) float64 {
		c := newCluster(t, "a")
		c.fill(stored)
		mux := feature.NewMux(itemAPI{c.start("a"), nil, catalog.Secret}.routes()...)
		return testing.AllocsPerRun(10, func() { // does not count the first run
			for _, method := range []string{http.MethodPut, http.MethodGet, http.MethodDelete} {
				w, body := httptest.NewRecorder(), strings.NewReader(`{"files":[{"data":"eA=="}]}`)
				mux.ServeHTTP(w, httptest.NewRequest(method, catalog.Secret.Path()+"/shop/pw", body))
				if w.Code != http.StatusOK {
					t.Fatalf("%s: %d %s", method, w.Code, w.Body)
				}
			}
		})
	}
	few := allocations(100)
	for _, stored := range []int{1000, 10_000} {
		got := allocations(stored)
		t.Logf("%.0f allocations with %d secrets, and %.0f with 100", got, stored, few)
		if got > 1.25*few {
			t.Errorf("the cost grows with %d secrets", stored)
		}
	}
}

func TestRepeatedGrantDecodesAndDecryptsNothing(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	c.set(s, "/pw", "1")
	grant := func() (g secret.Grant) {
		c.check(s.grant(&g, Launch{Peer: "w"}, "*", catalog.Reference{Kind: catalog.Secret, Name: "/pw"}))
		return g
	}
	first := grant()
	got := testing.AllocsPerRun(10, func() { grant() })
	t.Logf("%.0f allocations", got)
	if got > 20 {
		t.Errorf("a grant takes %.0f allocations, want at most 20", got)
	}

	c.set(s, "/pw", "2")
	if grant().ID == first.ID {
		t.Error("the previous version was granted after a change")
	}

	c.check(s.Remove(t.Context(), catalog.Secret, "/pw"))
	_, want := s.record(catalog.Secret, "/pw")
	err := s.grant(new(secret.Grant), Launch{Peer: "w"}, "*", catalog.Reference{Kind: catalog.Secret, Name: "/pw"})
	if err == nil || err.Error() != want.Error() {
		t.Errorf("the grant of a deleted secret returned %v, want %v", err, want)
	}
}

func TestUsageFollowsChanges(t *testing.T) {
	c := newCluster(t, "a")
	s := c.start("a")
	for i := range keptVersions + 3 {
		c.set(s, "/shop/pw", strings.Repeat("x", 1+i))
		c.set(s, fmt.Sprint("/shop/eu/", i), "x")
	}
	c.check(s.Remove(t.Context(), catalog.Secret, "/shop/eu/0"))
	c.failAt = c.commits + 1
	if err := s.Remove(t.Context(), catalog.Secret, "/shop/eu/1"); err == nil {
		t.Fatal("the failed commit was not reported")
	}

	var stored int64
	for key, value := range c.state.Entries(StoreName) {
		if strings.HasPrefix(key, dataKeys) {
			stored += int64(len(value))
		}
	}
	for _, store := range []*Store{s, c.start("a")} {
		measured := map[*limits.Limit]limits.Usage{}
		c.check(store.MeasureLimits(measured))
		n, size := measured[limits.Secrets]["/"], measured[limits.SecretData]["/"]
		if n != keptVersions+3 || size != stored {
			t.Errorf("got %d secrets of %d bytes, want %d of %d", n, size, keptVersions+3, stored)
		}
	}
}

func TestUsageBelongsToTheInnermostOwner(t *testing.T) {
	totals := groupTotals{}
	for _, name := range []string{"/a", "/shop", "/shop/a", "/shop/x/a", "/shop/eu/a", "/shop/eu/x/a", "/shop/eu/x/b"} {
		totals.add(name, 1)
	}
	got := totals.byOwner(limits.Owners{"/": true, "/shop": true, "/shop/eu": true, "/bank": true})
	if want := (limits.Usage{"/": 2, "/shop/": 2, "/shop/eu/": 3}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNewTermSeesTheChangesOfOtherLeaders(t *testing.T) {
	log := featuretest.NewLog()
	c := &cluster{t: t, state: log.State, terms: featuretest.Terms(log)}
	s := c.start("a")
	_, end := c.terms.Begin(context.Background(), 1)
	c.set(s, "/shop/pw", "one")
	end()

	c.fill(int(limits.Secrets.Share))
	orphan := &registry.Entry{Store: new(StoreName), Key: new(dataKey("orphan", 0)), Value: []byte("x")}
	c.check(c.state.Apply(registry.UpdateEntriesOp(orphan)))
	_, end = c.terms.Begin(context.Background(), 3)
	defer end()

	request := catalog.SetRequest{Files: catalog.Value([]byte("x")), ByDeployer: true}
	if _, err := s.Set(t.Context(), catalog.Secret, "/new", request, false); !errors.Is(err, registry.ErrFull) {
		t.Errorf("a secret beyond the share got %v", err)
	}
	c.set(s, "/shop/pw", "two")
	if s.entry(orphan.GetKey()) != nil {
		t.Error("the part of an interrupted change was kept")
	}
}
