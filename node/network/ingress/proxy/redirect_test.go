package proxy

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestRedirectAppendsPathAndQuery(t *testing.T) {
	r := newRig(t,
		service(netmap.Route{Host: "a.test", Options: route.Options{RedirectTo: "https://www.a.test/"}}),
		service(netmap.Route{
			Host: "a.test", Path: "/old", Options: route.Options{RedirectTo: "https://b.test/new", StripPath: true},
		}))

	for path, want := range map[string]string{
		"/":             "https://www.a.test/",
		"/x%2Fy?q=1":    "https://www.a.test/x%2Fy?q=1",
		"//other.test/": "https://www.a.test//other.test/",
		"/old":          "https://b.test/new",
		"/old/x?q":      "https://b.test/new/x?q",
	} {
		response, err := r.client.Get("http://a.test" + path)
		if got := responseText(response, err); !strings.HasPrefix(got, "308") {
			t.Fatalf("%s: got %q", path, got)
		}
		if got := response.Header.Get("Location"); got != want {
			t.Errorf("%s: redirected to %s, want %s", path, got, want)
		}
	}
}

func TestStripPathKeepsTheEscapesOfTheRest(t *testing.T) {
	echo := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("X-Forwarded-Prefix"), " ", r.RequestURI)
	})
	r := newRig(t, service(netmap.Route{Host: "a.test", Path: "/api", Options: route.Options{StripPath: true}}, echo))

	for path, want := range map[string]string{
		"/api": "/", "/api/": "/", "/api?q=/api": "/?q=/api", "/api/api/a%2Fb": "/api/a%2Fb", "/%61pi/x": "/x",
		"/api%2Fx": "/x",
	} {
		if got := r.get("http://a.test" + path); got != "200 /api "+want {
			t.Errorf("%s: got %q, want the path %s", path, got, want)
		}
	}
}

func FuzzStripPath(f *testing.F) {
	f.Add("/é", "/%C3%a9%2Fx%2F")
	f.Add("/a/b", "/a%2fb/|")
	f.Fuzz(func(t *testing.T, prefix, target string) {
		u, err := url.ParseRequestURI(target)
		if err != nil || !strings.HasPrefix(prefix, "/") || !hasPathPrefix(u.Path, prefix) {
			return
		}

		stripping := &pool{Route: netmap.Route{Path: prefix, Options: route.Options{StripPath: true}}}
		x := &exchange{request: &http.Request{URL: u}, route: stripping}
		if rest, err := url.PathUnescape(x.remainingPath()); err != nil || prefix+rest != u.Path {
			t.Errorf("%q without %q is %q (%v)", target, prefix, rest, err)
		}
	})
}
