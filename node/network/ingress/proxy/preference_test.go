package proxy

import (
	"net/http/cookiejar"
	"net/http/httptest"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func taskBackend(t *testing.T, task string) netmap.Backend {
	b := namedBackend(t, task)
	b.Task = task
	return b
}

func TestStickySessionMovesOnlyWhenItsInstanceIsGone(t *testing.T) {
	sticky := netmap.Route{Host: "a.test", Options: route.Options{Sticky: true}}
	a := taskBackend(t, "a")
	b := taskBackend(t, "b")
	c := taskBackend(t, "c")
	r := newRig(t, service(sticky, a))
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	r.client.Jar = jar
	setBackends := func(marker string, backends ...netmap.Backend) {
		r.setMap(service(sticky, backends...), service(netmap.Route{Host: marker}, a))
		await(t, "the new map", func() bool { return r.get("http://"+marker) == "200 a" })
	}
	expectOnly := func(want string) {
		t.Helper()
		for range 6 {
			if got := r.get("http://a.test/page"); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}

	expectOnly("200 a")
	setBackends("scaled.test", a, b, c)
	expectOnly("200 a")

	a.State = netmap.Draining
	r.setMap(service(sticky, a, b, c))
	var moved string
	await(t, "the session to move", func() bool {
		moved = r.get("http://a.test")
		return moved != "200 a"
	})
	expectOnly(moved)
}

func TestCanariesGetTheirPercentage(t *testing.T) {
	const requests = 100_000
	regular, canary := &backend{}, &backend{}
	request := httptest.NewRequest("GET", "/", nil)

	for _, c := range []struct {
		percent *int
		want    int
	}{{nil, 50}, {new(0), 0}, {new(10), 10}, {new(100), 100}} {
		p := &pool{Route: netmap.Route{Options: route.Options{CanaryPercent: c.percent}}}
		p.add(regular, false, true)
		p.add(canary, true, true)

		got := 0
		for range requests {
			if p.pick(p.preferenceOf(request), nil) == canary {
				got++
			}
		}
		if percent := 100 * float64(got) / requests; percent < float64(c.want-1) || percent > float64(c.want+1) {
			t.Errorf("the canary got %.1f%% of the requests, want %d%%", percent, c.want) // ten standard deviations
		}
		if p.pick(p.preferenceOf(request), []*backend{regular}) != canary {
			t.Errorf("with %d%%, the canary does not replace an instance that has failed", c.want)
		}
	}
}
