package proxy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
)

func newExchange(w http.ResponseWriter, r *http.Request, route *pool) *exchange {
	return &exchange{ResponseWriter: w, request: r, route: route, from: new(Proxy).originOf(r), began: time.Now()}
}

func TestClientCannotForgeForwardingHeaders(t *testing.T) {
	in := httptest.NewRequest(http.MethodGet, "http://a.test:4444/", nil)
	for _, name := range []string{
		"X_Forwarded_For", "X-Forwarded_Proto", "X_Real_IP", "X.Real.IP", "X-Forwarded-Port",
		"X-Forwarded-User", "X_Forwarded_User", "X~Forwarded*User",
	} {
		in.Header.Set(name, "forged")
	}
	in.Header.Set("X_Other", "kept")
	out := in.Clone(t.Context())
	newExchange(nil, in, &pool{}).rewrite(&httputil.ProxyRequest{In: in, Out: out})
	h := out.Header
	if strings.Contains(fmt.Sprint(h), "forged") || h.Get("X_Other") != "kept" {
		t.Errorf("the backend receives %v", h)
	}
}

func TestMissingContentTypeIsNotGuessed(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test", Path: "/shop"},
		serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header()["Content-Type"] = r.URL.Query()["type"]
			fmt.Fprint(w, "<html>")
		})))
	for query, want := range map[string]string{"": "", "type=text/css": "text/css"} {
		response, err := r.client.Get("http://a.test/shop?" + query)
		if text := responseText(response, err); !strings.Contains(text, "<html>") {
			t.Fatal(text)
		}
		if got := response.Header.Get("Content-Type"); got != want {
			t.Errorf("Content-Type is %q, want %q", got, want)
		}
	}
}

func TestDisguisedTraversalIsRejected(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test", Path: "/shop"}, namedBackend(t, "served")))
	for path, want := range map[string]string{
		"/shop/..;/admin": "ambiguous", "/shop/;a/%2e%2e;b/admin": "ambiguous", "/shop/..%5cadmin": "ambiguous",
		"/shop/cart;jsessionid=1": "served", "/shop/a..b;c": "served",
	} {
		if got := r.get("http://a.test" + path); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestForwardedPortIsThePortOfTheClientsURL(t *testing.T) {
	for url, want := range map[string]string{
		"https://a.test:8443/": "8443", "https://a.test/": "443", "http://a.test:/": "80", "http://a.test:99999/": "80",
	} {
		in := httptest.NewRequest(http.MethodGet, url, nil)
		out := in.Clone(t.Context())
		newExchange(nil, in, &pool{}).rewrite(&httputil.ProxyRequest{In: in, Out: out})
		if got := out.Header.Get("X-Forwarded-Port"); got != want {
			t.Errorf("%s: got port %q, want %s", url, got, want)
		}
	}
}

// The backend behaves as if it closed a connection after one idle second, just when the next request was sent.
func TestRequestsSurviveBackendIdleTimeout(t *testing.T) {
	serve := func(c net.Conn) {
		defer c.Close()
		for requests, last := bufio.NewReader(c), time.Now(); ; last = time.Now() {
			if _, err := http.ReadRequest(requests); err != nil || time.Since(last) >= time.Second {
				return
			}
			fmt.Fprint(c, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{}, nil, slog.New(slog.DiscardHandler))
		route := &pool{regular: backendSet{near: []*backend{{address: "backend:80"}}}}
		p.table.Store(&table{pools: map[poolKey]*pool{{}: route}})
		p.transports = newTransports(func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go serve(server)
			return client, nil
		})
		for _, transport := range p.transports {
			defer transport.CloseIdleConnections()
		}
		for i, method := range []string{"GET", "POST", "POST", "GET"} {
			response, request := httptest.NewRecorder(), httptest.NewRequest(method, "/", nil)
			p.forward(newExchange(response, request, route))
			if response.Code != http.StatusNoContent {
				t.Errorf("request %d (%s): got status %d", i, method, response.Code)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestRequestTrailersAreForwarded(t *testing.T) {
	b := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %v %v", body, r.Trailer, err)
	})
	r := newRig(t, service(netmap.Route{Host: "a.test"}, b), service(netmap.Route{Host: "h2c.test", H2C: true}, b))
	for client, length := range map[*http.Client]int64{
		r.client: -1, r.newClient(func(p *http.Protocols) { p.SetHTTP2(true) }): 4,
	} {
		for _, url := range []string{"https://a.test", "https://h2c.test"} {
			request, err := http.NewRequest(http.MethodPost, url, strings.NewReader("data"))
			if err != nil {
				t.Fatal(err)
			}
			request.ContentLength, request.Trailer = length, http.Header{"X-Sum": {"7"}, "X-Real-Ip": {"forged"}}
			if got := responseText(client.Do(request)); got != "200 data map[X-Sum:[7]] <nil>" {
				t.Errorf("%s with length %d: got %q", url, length, got)
			}
		}
	}
}

// A probe would race with the transport for the map of trailers. It also drops the trailers of an empty body.
func TestRequestWithTrailersIsNotProbedForABody(t *testing.T) {
	server := &scriptedBackend{respond: func(c net.Conn, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body) // an error leaves the trailer empty
		fmt.Fprintf(c, "HTTP/1.1 204 No Content\r\nX-Sum: %s\r\n\r\n", r.Trailer.Get("X-Sum"))
		return false
	}}
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{}, nil, slog.New(slog.DiscardHandler))
		route := &pool{regular: backendSet{near: []*backend{{address: "backend:80"}}}}
		p.table.Store(&table{pools: map[poolKey]*pool{{}: route}})
		p.transports = newTransports(server.dial)

		request := httptest.NewRequest(http.MethodGet, "/", io.MultiReader())
		request.TransferEncoding = nil // as in HTTP/2
		request.Trailer = http.Header{"X-Sum": {"7"}}
		response := httptest.NewRecorder()
		p.forward(newExchange(response, request, route))
		if got := response.Header().Get("X-Sum"); got != "7" {
			t.Errorf("got status %d and the trailer %q", response.Code, got)
		}
	})
}

// A status of 5xx would let any client fail a release.
func TestMalformedRequestIsNotTheServicesError(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test"}, namedBackend(t, "served")))
	for rest, want := range map[string]string{
		"\r\n1\r\n!\r\n0\r\n\r\n":       "200 served!",
		"\r\n1\r\n!\r\nzz\r\n":          "400",
		"\r\nzz\r\n":                    "400",
		"Trailer: a b\r\n\r\n0\r\n\r\n": "400",
	} {
		c, err := net.Dial("tcp", r.sockets.address(80))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: a.test\r\nTransfer-Encoding: chunked\r\n", rest)
		if got := responseText(http.ReadResponse(bufio.NewReader(c), nil)); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %s", rest, got, want)
		}
		c.Close()
	}
	if !hasInvalidToken(&http.Request{Method: "GET /"}) {
		t.Error("accepted a method with a space, which a client can send in HTTP/2")
	}
}

func TestClosingABodyDoesNotMakeItMalformed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, _ := io.Pipe()
		body := &requestBody{from: from}
		time.AfterFunc(time.Second, func() { body.Close() })
		if _, err := io.ReadAll(body); err == nil || body.malformed.Load() {
			t.Errorf("got %v, and malformed is %t", err, body.malformed.Load())
		}
	})
}
