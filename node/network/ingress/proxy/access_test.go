package proxy

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func allowing(network string) route.Options {
	return route.Options{AllowAddresses: []netip.Prefix{netip.MustParsePrefix(network)}}
}

// getWith returns the response to a request with one more header.
func (r *rig) getWith(url, name, value string) string {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	request.Header.Set(name, value)
	return responseText(r.client.Do(request))
}

func TestOnlyAllowedAddressesAreAdmitted(t *testing.T) {
	services := []*netmap.Service{
		service(netmap.Route{Host: "local.test", Options: allowing("127.0.0.0/8")}, namedBackend(t, "local")),
		service(netmap.Route{Host: "office.test", Options: allowing("192.0.2.0/24")}, namedBackend(t, "office")),
	}
	direct := newRig(t, services...)
	balanced := newConfiguredRig(t, Config{TrustedProxies: allowing("127.0.0.0/8").AllowAddresses}, services...)

	for _, c := range []struct {
		rig                      *rig
		host, forwardedFor, want string
	}{
		{direct, "local.test", "192.0.2.1", "200 local"},
		{direct, "office.test", "192.0.2.1", "403"},
		{balanced, "office.test", "192.0.2.1", "200 office"},
		{balanced, "office.test", "192.0.2.1, 198.51.100.1", "403"},
		{balanced, "local.test", "192.0.2.1", "403"},
	} {
		if got := c.rig.getWith("http://"+c.host, "X-Forwarded-For", c.forwardedFor); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s for %s: got %q, want %q", c.host, c.forwardedFor, got, c.want)
		}
	}
}

func TestTCPRouteAdmitsOnlyAllowedAddresses(t *testing.T) {
	b := namedBackend(t, "database")
	r := newRig(t,
		service(netmap.Route{Listen: 1000, Options: allowing("127.0.0.0/8")}, b),
		service(netmap.Route{Listen: 1001, Options: allowing("192.0.2.0/24")}, b))

	for port, want := range map[uint16]bool{1000: true, 1001: false} {
		conn, err := net.Dial("tcp", r.sockets.address(port))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		response, _ := io.ReadAll(conn) // a denied connection may be reset
		conn.Close()
		if strings.HasSuffix(string(response), "database") != want {
			t.Errorf("port %d: got %q", port, response)
		}
	}
}

func TestProtectedPathCannotBeReachedThroughAnOpenRoute(t *testing.T) {
	b := namedBackend(t, "served")
	r := newRig(t,
		service(netmap.Route{Host: "a.test"}, b),
		service(netmap.Route{Host: "a.test", Path: "/admin", Options: allowing("192.0.2.0/24")}, b),
		service(netmap.Route{Host: "a.test", Path: "/admin/health"}, b))

	for path, want := range map[string]string{
		"/": "200", "/administration": "200", "/x;y/admin": "200", "/admin/health": "200",
		"/admin": "403", "/%61dmin/x": "403", "/admin%2Fx": "403",
		"/ADMIN": "400", "/admin;x/users": "400", "/;x/admin": "400", "/admin%5Cusers": "400",
		"/x/../Admin": "400", "/admin/health/..;/users": "400",
		"/;%2Fx/admin": "400", "/;%5Cx/admin": "400", "/%5C;x%5Cadmin": "400", "/x%2Fy/../ADMIN": "400",
		"/admin/health/../users//../health": "400", "/a..b//c": "200",
		"/admin%0A": "400", "/admin/health%2Fx": "400", "/admin/health/a%2Fb": "200", "/admin%20guide": "200",
	} {
		request := &http.Request{URL: &url.URL{Scheme: "http", Host: "a.test", Opaque: path}}
		if got := responseText(r.client.Do(request)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", path, got, want)
		}
	}
}

// net/http would send the text after the scheme as the target, but the route would be that of an empty path.
func TestOpaqueTargetIsRejected(t *testing.T) {
	b := namedBackend(t, "served")
	r := newRig(t,
		service(netmap.Route{Host: "a.test"}, b),
		service(netmap.Route{Host: "a.test", Path: "/admin", Options: allowing("192.0.2.0/24")}, b))

	for target, want := range map[string]string{
		"x:http://a.test/admin": "400", "http://a.test/admin": "403", "http://a.test": "200",
	} {
		request := &http.Request{URL: &url.URL{Scheme: "http", Host: "a.test", Opaque: target}}
		if got := responseText(r.client.Do(request)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", target, got, want)
		}
	}
}

func TestEveryKindOfProtectionCoversOtherSpellings(t *testing.T) {
	for _, options := range []route.Options{allowing("192.0.2.0/24"), {PasswordSecret: "/users"}, {Login: "/shop"}} {
		open := &pool{}
		protected := &pool{Route: netmap.Route{Path: "/admin", Options: options}}
		routes := &table{hosts: map[string][]*pool{"a.test": {protected, open}}}
		if !routes.evadesProtection("a.test", &url.URL{Path: "/ADMIN"}, open) {
			t.Errorf("%+v does not cover /ADMIN", options)
		}
	}
}

func TestRulesOfARouteApplyInOrder(t *testing.T) {
	protected := func(host string, o route.Options) *netmap.Service {
		o.PasswordSecret = "/missing" // its check responds with 503
		return service(netmap.Route{Host: host, RedirectHTTP: true, Options: o})
	}
	r := newRig(t,
		protected("office.test", allowing("192.0.2.0/24")),
		protected("limited.test", route.Options{RateLimit: route.RateLimit{PerSecond: 0.001, Burst: 1}}),
		protected("moved.test", route.Options{RedirectTo: "https://hidden.test"}))

	for _, step := range []struct{ url, want string }{
		{"https://office.test", "403"},
		{"https://limited.test", "503"},
		{"https://limited.test", "429"},
		{"http://moved.test", "308"},
		{"https://moved.test", "503"},
	} {
		if got := r.get(step.url); !strings.HasPrefix(got, step.want) {
			t.Errorf("%s: got %q, want %s", step.url, got, step.want)
		}
	}
}

// Node.js's URL class takes the segment after a leading "//" for a host.
func TestProtectedPathCannotHideBehindAHost(t *testing.T) {
	b := namedBackend(t, "served")
	r := newRig(t,
		service(netmap.Route{Host: "a.test"}, b),
		service(netmap.Route{Host: "a.test", Path: "/admin", Options: allowing("192.0.2.0/24")}, b))

	for path, want := range map[string]string{
		"//x/admin": "400", "///x/admin/y": "400", "//x//admin": "400", "//x/y": "200",
	} {
		if got := r.get("http://a.test" + path); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", path, got, want)
		}
	}
}

func TestOpenPathsBelowAProtectedRouteAreServed(t *testing.T) {
	b := namedBackend(t, "served")
	r := newRig(t,
		service(netmap.Route{Host: "a.test", Options: allowing("192.0.2.0/24")}, b),
		service(netmap.Route{Host: "a.test", Path: "/Public"}, b),
		service(netmap.Route{Host: "a.test", Path: "/api/hooks"}, b),
		service(netmap.Route{Host: "a.test", Path: "=/exact/"}, b))

	for path, want := range map[string]string{
		"/Public": "200", "/Public//x": "200", "/Public/a%2Fb;c": "200", "/api/hooks/": "200", "/exact/": "200",
		"/Public%2Fx": "400",
	} {
		if got := r.get("http://a.test" + path); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", path, got, want)
		}
	}
}

func TestPathOverridesAreDeletedOnlyNextToAProtectedRoute(t *testing.T) {
	b := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the trailers follow the body
		fmt.Fprint(w, strings.Count(fmt.Sprint(r.Header, r.Trailer), "/admin"))
	})
	r := newRig(t,
		service(netmap.Route{Host: "a.test"}, b),
		service(netmap.Route{Host: "a.test", Path: "/admin", Options: allowing("192.0.2.0/24")}, b),
		service(netmap.Route{Host: "open.test"}, b))

	overrides := http.Header{"X-Original-Url": {"/admin"}, "X_rewrite_url": {"/admin"}, "Script_name": {"/admin"}}
	for host, want := range map[string]string{"a.test": "200 0", "open.test": "200 6"} {
		request := &http.Request{
			Method: http.MethodPost, URL: &url.URL{Scheme: "http", Host: host}, Header: overrides, Trailer: overrides,
			Body: io.NopCloser(strings.NewReader("body")),
		}
		if got := responseText(r.client.Do(request)); got != want {
			t.Errorf("%s: got %q, want %q", host, got, want)
		}
	}
}

func TestHostThatHidesAnotherIsRejected(t *testing.T) {
	b := namedBackend(t, "served")
	r := newRig(t,
		service(netmap.Route{Host: route.AnyHost}, b),
		service(netmap.Route{Host: "*.a.test"}, b),
		service(netmap.Route{Host: "admin.a.test", Options: allowing("192.0.2.0/24")}, b))

	for host, want := range map[string]string{
		"x,admin.a.test": "400", "x.a.test:80,admin.a.test": "400", "%61dmin.a.test": "400", "ADMIN.a.test.:80": "403",
		"X_y-1.a.test.:8080": "200", "x.a.test:": "200", "192.0.2.1": "200", "[2001:db8::1]:80": "200",
	} {
		request := &http.Request{URL: &url.URL{Scheme: "http", Host: "x.a.test"}, Host: host}
		if got := responseText(r.client.Do(request)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", host, got, want)
		}
	}
}

func TestRateLimitIsKeptForEachClientAndRoute(t *testing.T) {
	limit := route.Options{RateLimit: route.RateLimit{PerSecond: 0.5, Burst: 1}}
	a := &pool{Route: netmap.Route{Host: "a.test", Options: limit}}
	b := &pool{Route: netmap.Route{Host: "b.test", Options: limit}}
	limiters, start := newRateLimiters(), time.Now()

	for i, step := range []struct {
		route    *pool
		client   string
		at, wait time.Duration
	}{
		{a, "192.0.2.1", 0, 0},
		{a, "192.0.2.1", 0, 2 * time.Second},
		{a, "192.0.2.2", 0, 0},
		{b, "192.0.2.1", 0, 0},
		{a, "192.0.2.1", time.Second, time.Second},
		{a, "192.0.2.1", 2 * time.Second, 0},
		{a, "2001:db8::1", 0, 0},
		{a, "2001:db8::2", 0, 2 * time.Second},
		{a, "2001:db8:0:1::1", 0, 0},
	} {
		if got := limiters.take(step.route, netip.MustParseAddr(step.client), start.Add(step.at)); got != step.wait {
			t.Errorf("step %d: the client must wait %v, want %v", i, got, step.wait)
		}
	}
}

func TestRateLimitSurvivesAChangeOfTheMap(t *testing.T) {
	limit := route.Options{RateLimit: route.RateLimit{PerSecond: 0.001, Burst: 1}}
	limited := service(netmap.Route{Host: "a.test", Options: limit}, namedBackend(t, "a"))
	r := newRig(t, limited)
	if got := r.get("http://a.test"); got != "200 a" {
		t.Fatalf("the first request got %q", got)
	}

	r.setMap(limited, service(netmap.Route{Host: "b.test"}, namedBackend(t, "b")))
	await(t, "the new map", func() bool { return r.get("http://b.test") == "200 b" })
	response, err := r.client.Get("http://a.test")
	if got := responseText(response, err); !strings.HasPrefix(got, "429") || response.Header.Get("Retry-After") == "" {
		t.Errorf("the second request got %q", got)
	}
}
