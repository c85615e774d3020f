package proxy

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"muster/node/netmap"
)

func TestEscapesInPathAreNeverDecoded(t *testing.T) {
	echo := serverBackend(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RequestURI) })
	r := newRig(t, service(netmap.Route{Host: "a.test", Path: "/files"}, echo))
	for path, want := range map[string]string{
		"/files/a%2Fb|c":            "200 /files/a%2Fb%7Cc",
		`/files/%2f%3B%41{^"\}`:     "200 /files/%2f%3B%41%7B%5E%22%5C%7D",
		"/files/%2F%252Fé\xff#[(":   "200 /files/%2F%252F%C3%A9%FF%23[(",
		"/files/a%2Fb|/../../admin": "400 ",
	} {
		request := &http.Request{URL: &url.URL{Scheme: "http", Host: "a.test", Opaque: path}}
		if got := responseText(r.client.Do(request)); !strings.HasPrefix(got+" ", want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
