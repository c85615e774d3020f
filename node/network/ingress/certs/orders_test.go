package certs

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func autoHosts(names ...string) map[string]route.CertificateSource {
	hosts := map[string]route.CertificateSource{}
	for _, name := range names {
		hosts[name] = route.AutoCertificate
	}
	return hosts
}

// wantOrders checks all the hosts that node a is assigned now.
func (l *testLeader) wantOrders(directory string, want ...string) {
	l.t.Helper()
	var got []string
	r := Request{Directory: directory, CanOrder: true}
	for host := l.sync("a", r).Order; host != ""; host = l.sync("a", r).Order {
		got = append(got, host)
	}
	if !slices.Equal(got, want) {
		l.t.Errorf("got orders for %v, want %v", got, want)
	}
}

func (l *testLeader) upload(peer, directory, host string) Response {
	return l.sync(peer, Request{Directory: directory, Ordered: map[string]string{host: newPair(l.t, host)}})
}

func TestEarliestExpiryIsOrderedFirstAndNewHostsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, autoHosts("a.test", "y.test", "z.test"))
		l.upload("a", "ca", "z.test")
		time.Sleep(day)
		l.upload("a", "ca", "y.test")
		time.Sleep(61 * day)
		l.wantOrders("ca", "z.test", "y.test", "a.test")
		l.hosts = autoHosts("a.test", "b.test")
		time.Sleep(minOrderInterval)
		l.wantOrders("ca", "b.test", "a.test")
	})
}

func TestDeferredHostIsAssignedToNoNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t, autoHosts("a.test", "z.test"))
		for peer, host := range map[string]string{"b": "a.test", "worker": "z.test"} {
			l.sync(peer, Request{Directory: "ca", Schedule: Schedule{Deferred: map[string]time.Duration{host: day}}})
		}
		time.Sleep(day - time.Second)
		l.wantOrders("ca", "z.test")
		time.Sleep(time.Second)
		l.wantOrders("ca", "a.test")
	})
}

func TestFailuresBackOffToADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, attempts, delay := newScheduleState(), 0, time.Duration(0)
		for end := time.Now().Add(50 * day); time.Now().Before(end); attempts++ {
			s.recordOrder(orderResult{host: "a.test", err: errors.New("no such host")})
			delay = s.report().Deferred["a.test"]
			time.Sleep(max(delay, maxOrderInterval))
		}
		if attempts > 80 || delay != day {
			t.Errorf("%d attempts in 50 days, and a last delay of %v", attempts, delay)
		}
		if s.dropChanged(autoHosts("a.test"), nil); len(s.failures) > 0 {
			t.Error("the backoff outlived its route")
		}
	})
}

func TestPrivateNamesAreOrderedOnlyFromOtherCAs(t *testing.T) {
	l := newLeader(t, autoHosts("a.co.za", "b.duckdns.org", "db.internal", "nas.home.arpa", "shop"))
	l.hosts["x.newtld"] = route.ACMECertificate
	l.wantOrders("https://acme-v02.api.letsencrypt.org/directory", "a.co.za", "b.duckdns.org", "x.newtld")
	l.wantOrders("https://ca.internal", "a.co.za", "b.duckdns.org", "db.internal", "nas.home.arpa", "shop", "x.newtld")
}

func TestChallengesAreAnsweredOnlyWithACME(t *testing.T) {
	l := newLeader(t, autoHosts("a.test"))
	answers := func() bool { return l.sync("worker", Request{Directory: "ca"}).Bundle.Thumbprint != "" }
	if l.sync("a", Request{}); answers() {
		t.Error("challenges are answered without ACME")
	}
	if l.wantOrders("ca"); !answers() { // no order until the worker has the thumbprint
		t.Error("challenges are not answered with ACME")
	}
	l.wantOrders("ca", "a.test")
	if l.sync("a", Request{}); answers() {
		t.Error("challenges are answered after ACME was disabled")
	}
}

func TestDisablingIngressReplacesOnlyTheAccountKey(t *testing.T) {
	l := newLeader(t, autoHosts("a.test"))
	last := l.upload("b", "ca", "a.test").Bundle.Thumbprint
	wantNewKey := func(orders ...string) {
		t.Helper()
		before := last
		if last = l.sync("a", Request{Directory: "ca"}).Bundle.Thumbprint; last == before {
			t.Error("the account key was kept")
		}
		l.wantOrders("ca", orders...)
	}
	l.disabled = "b"
	wantNewKey()

	l.removed = "b" // a thief may have disabled its ingress
	wantNewKey("a.test")
}

// startLimitedCA runs an ACME CA that wants all certificates replaced. It rejects an order that names the certificate
// that it replaces, and rate-limits other orders. It sends each order's payload to the channel.
func startLimitedCA(t *testing.T, orders chan<- string) (directory string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", "nonce")
		w.Header().Set("Content-Type", "application/json")
		switch base := "http://" + r.Host; r.URL.Path {
		case "/":
			fmt.Fprintf(w, `{"newNonce": "%s/account", "newAccount": "%[1]s/account", "newOrder": "%[1]s/order",
				"renewalInfo": "%[1]s/renewal"}`, base)
		case "/account":
			w.Header().Set("Location", base+"/account")
			fmt.Fprint(w, "{}")
		case "/order":
			var signed struct{ Payload string }
			err := json.NewDecoder(r.Body).Decode(&signed)
			payload, payloadErr := base64.RawURLEncoding.DecodeString(signed.Payload)
			if err := errors.Join(err, payloadErr); err != nil {
				t.Error(err)
			}
			orders <- string(payload)
			if w.Header().Set("Content-Type", "application/problem+json"); strings.Contains(string(payload), "replaces") {
				w.WriteHeader(http.StatusConflict)
			} else {
				w.Header().Set("Retry-After", "86400")
				w.WriteHeader(http.StatusTooManyRequests)
			}
			fmt.Fprint(w, "{}")
		default:
			fmt.Fprint(w, `{"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}}`)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestSyncerRenewsEarlyAndReportsRateLimit(t *testing.T) {
	orders := make(chan string, 100)
	l, directory := newLeader(t, autoHosts("a.test")), startLimitedCA(t, orders)
	id := renewalID(l.upload("a", directory, "a.test").Bundle.parse().Select("a.test", "acme").Leaf)
	m := &netmap.Map{Services: map[string]*netmap.Service{"a": {Routes: []route.Route{{Host: "a.test"}}}}}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var deferred time.Duration
	s := NewSyncer(Config{
		Dir: t.TempDir(), ACME: ACME{Directory: directory}, Listening: func() bool { return true },
		Map: func() (*netmap.Map, <-chan struct{}) { return m, nil },
		Sync: func(ctx context.Context, r Request) (Response, error) {
			if deferred > 0 {
				cancel()
			}
			deferred = max(deferred, r.Schedule.Deferred["a.test"])
			return l.Sync(ctx, member("a"), r)
		},
	}, slog.New(slog.DiscardHandler))
	s.Run(ctx)
	if deferred.Round(time.Hour) != day || len(orders) != 2 || !strings.Contains(<-orders, `"replaces":"`+id) {
		t.Errorf("deferred for %v; want a day, after one order that replaces %s and one plain order", deferred, id)
	}
	if _, problems := s.Status(); !strings.Contains(fmt.Sprint(problems), "429") {
		t.Errorf("problems: %v", problems)
	}
	for directory, want := range map[string]time.Duration{directory: day, "another CA": 0} {
		restarted := NewSyncer(Config{Dir: s.cfg.Dir, ACME: ACME{Directory: directory}}, s.log)
		restarted.restore()
		if got := restarted.schedule.report().Deferred["a.test"]; got.Round(time.Hour) != want {
			t.Errorf("after a restart with %s: deferred for %v, want %v", directory, got, want)
		}
	}
}

func TestLeaderCannotOverrideADeferredOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSyncer(Config{
			Dir: t.TempDir(), Map: func() (*netmap.Map, <-chan struct{}) { return &netmap.Map{}, nil },
			Sync: func(context.Context, Request) (Response, error) {
				time.Sleep(time.Second)
				return Response{Order: "a.test"}, nil
			},
		}, slog.New(slog.DiscardHandler))
		limited := errors.New("rate limited")
		s.schedule.recordOrder(orderResult{host: "a.test", err: limited, retryAfter: day})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if s.Run(ctx); s.schedule.failures["a.test"].Error != limited.Error() {
			t.Error("the deferred host was ordered")
		}
	})
}
