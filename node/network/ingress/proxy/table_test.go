package proxy

import (
	"strings"
	"testing"

	"muster/node/netmap"
)

func TestExactPathsAndRoutesForAnyHost(t *testing.T) {
	var services []*netmap.Service
	for name, r := range map[string]netmap.Route{
		"exact": {Host: "a.test", Path: "=/x"}, "slash": {Host: "a.test", Path: "=/y/"},
		"prefix": {Host: "a.test", Path: "/x"}, "fallback": {Host: "*"},
	} {
		services = append(services, service(r, namedBackend(t, name)))
	}
	r := newRig(t, services...)
	for url, want := range map[string]string{
		"a.test/x": "exact", "a.test/x/": "prefix", "a.test/y/": "slash", "a.test/y": "404", "a.test/y/z": "404",
		"a.test/x/../y/": "400", "b.test/x": "fallback",
	} {
		if got := r.get("http://" + url); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
