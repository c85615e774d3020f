package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
)

const okResponse = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

// scriptedBackend is a backend on pipes. It calls respond for each request, and closes the connection if that returns
// false.
type scriptedBackend struct {
	respond     func(c net.Conn, r *http.Request) bool
	dials, open atomic.Int32
}

func (b *scriptedBackend) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	b.dials.Add(1)
	b.open.Add(1)
	go func() {
		defer b.open.Add(-1)
		defer server.Close()
		for requests := bufio.NewReader(server); ; {
			r, err := http.ReadRequest(requests)
			if err != nil || !b.respond(server, r) {
				return
			}
		}
	}()
	return client, nil
}

// respondingWith returns a backend that sends a text for the path /first, and okResponse for other paths.
func respondingWith(first string, keepOpen bool) *scriptedBackend {
	return &scriptedBackend{respond: func(c net.Conn, r *http.Request) bool {
		if r.URL.Path != "/first" {
			fmt.Fprint(c, okResponse)
			return true
		}
		fmt.Fprint(c, first)
		return keepOpen
	}}
}

func inlineGet(ctx context.Context, t *inlineTransport, path string) (*http.Response, error) {
	return t.RoundTrip(httptest.NewRequestWithContext(ctx, http.MethodGet, "http://backend"+path, nil))
}

func TestBackendConnectionIsReusedOnlyAfterACompleteResponse(t *testing.T) {
	const chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n"
	for name, c := range map[string]struct {
		response string
		keepOpen bool
		want     string
		dials    int32
	}{
		"length":             {okResponse, true, "200 ok", 1},
		"chunked":            {chunked + "0\r\nX-Sum: 7\r\n\r\n", true, "200 ok", 1},
		"no body":            {"HTTP/1.1 304 Not Modified\r\nContent-Length: 9\r\n\r\n", true, "304 ", 1},
		"informational":      {"HTTP/1.1 103 Early Hints\r\n\r\n" + okResponse, true, "200 ok", 1},
		"connection: close":  {"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n", true, "204 ", 2},
		"ends with the data": {"HTTP/1.0 200 OK\r\n\r\nok", false, "200 ok", 2},
		"closed while idle":  {okResponse, false, "200 ok", 2},
		"extra response":     {okResponse + "HTTP/1.1 204 No Content\r\n\r\n", true, "200 ok", 2},
		"truncated":          {chunked, false, "unexpected EOF", 2},
		"invalid chunk":      {chunked + "x\r\n", true, "invalid byte in chunk length", 2},
		"no response":        {"", false, "EOF", 2},
		"not HTTP":           {"hello\r\n", true, "malformed HTTP response", 2},
		"invalid status":     {"HTTP/1.1 099 X\r\n\r\n", true, "backend sent an invalid status", 2},
		"upgrade":            {"HTTP/1.1 101 Switching Protocols\r\n\r\n", true, errUnrequestedUpgrade.Error(), 2},
		"huge header": {
			"HTTP/1.1 204 No Content\r\nX: " + strings.Repeat("x", maxResponseHeaderBytes) + "\r\n\r\n", true,
			"unexpected EOF", 2,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			backend := respondingWith(c.response, c.keepOpen)
			transport := newInlineTransport(backend.dial)
			if got := responseText(inlineGet(t.Context(), transport, "/first")); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
			got := responseText(inlineGet(t.Context(), transport, "/second"))
			if got != "200 ok" || backend.dials.Load() != c.dials {
				t.Errorf("%s: next response is %q after %d dials, want %d", name, got, backend.dials.Load(), c.dials)
			}

			time.Sleep(safeIdleTimeout)
			synctest.Wait()
			if backend.open.Load() != 0 || len(transport.idle) != 0 {
				t.Errorf("%s: %d connections and %d pools remain", name, backend.open.Load(), len(transport.idle))
			}
		})
	}
}

func TestRequestIsNotRepeatedAfterAPartialResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := respondingWith("HTTP/1.1 200", false)
		transport := newInlineTransport(backend.dial)
		if got := responseText(inlineGet(t.Context(), transport, "/")); got != "200 ok" {
			t.Fatal(got)
		}
		_, err := inlineGet(t.Context(), transport, "/first")
		if err == nil || backend.dials.Load() != 1 {
			t.Errorf("got %v after %d dials", err, backend.dials.Load())
		}
	})
}

func TestResponseHeaderTimeoutDoesNotLimitTheBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &scriptedBackend{respond: func(c net.Conn, r *http.Request) bool {
			if r.URL.Path == "/slow-body" {
				fmt.Fprint(c, strings.TrimSuffix(okResponse, "ok"))
				time.Sleep(2 * responseHeaderTimeout)
				fmt.Fprint(c, "ok")
			}
			return true
		}}
		transport := newInlineTransport(backend.dial)
		if got := responseText(inlineGet(t.Context(), transport, "/slow-body")); got != "200 ok" {
			t.Errorf("got %q", got)
		}
		began := time.Now()
		_, err := inlineGet(t.Context(), transport, "/no-response")
		if !isResponseTimeout(err) || time.Since(began) != responseHeaderTimeout {
			t.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

func TestAbandonedRequestClosesItsBackendConnection(t *testing.T) {
	partial := strings.TrimSuffix(okResponse, "ok")
	for _, c := range []struct {
		response  string
		closeBody bool
	}{{"", false}, {partial, false}, {partial, true}} {
		synctest.Test(t, func(t *testing.T) {
			backend := respondingWith(c.response, true)
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(time.Second, cancel).Stop()
			response, err := inlineGet(ctx, newInlineTransport(backend.dial), "/first")
			if c.closeBody {
				response.Body.Close()
			} else {
				if err == nil {
					_, err = io.ReadAll(response.Body)
				}
				if !errors.Is(err, context.Canceled) {
					t.Errorf("%+v: got %v", c, err)
				}
			}
			synctest.Wait()
			if backend.open.Load() != 0 {
				t.Errorf("%+v: the connection is open", c)
			}
		})
	}
}

func TestIdleBackendConnectionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := respondingWith(okResponse, true)
		transport := newInlineTransport(backend.dial)
		defer transport.CloseIdleConnections()
		var responses []*http.Response
		for range maxIdlePerBackend + 1 {
			response, err := inlineGet(t.Context(), transport, "/")
			if err != nil {
				t.Fatal(err)
			}
			responses = append(responses, response)
		}
		for _, response := range responses {
			responseText(response, nil)
		}
		synctest.Wait()
		if got := backend.open.Load(); got != maxIdlePerBackend {
			t.Errorf("got %d connections, want %d", got, maxIdlePerBackend)
		}
	})
}

func TestDataOnAnIdleBackendConnectionIsNotAResponse(t *testing.T) {
	conns := make(chan net.Conn, 2)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "ok")
	}))
	server.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		conns <- c
		return ctx
	}
	server.Start()
	defer server.Close()
	var dialed net.Conn
	transport := newInlineTransport(func(ctx context.Context, network, _ string) (net.Conn, error) {
		c, err := dialBackend(ctx, network, server.Listener.Addr().String())
		dialed = c
		return c, err
	})
	defer transport.CloseIdleConnections()
	if got := responseText(inlineGet(t.Context(), transport, "/")); got != "200 ok" {
		t.Fatal(got)
	}

	fmt.Fprint(<-conns, "HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n")
	if err := socketOf(dialed).Read(isReadable); err != nil {
		t.Fatal(err)
	}
	if got := responseText(inlineGet(t.Context(), transport, "/")); got != "200 ok" {
		t.Errorf("got %q", got)
	}
}

func TestEarlyHintsAndResponseTrailersAreForwarded(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test"}, serverBackend(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", "</a.css>")
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Set("Trailer", "X-Sum")
		fmt.Fprint(w, "ok")
		w.Header().Set("X-Sum", "7")
	})))
	var hints string
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
			hints += fmt.Sprint(status, " ", header.Get("Link"))
			return nil
		},
	})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://a.test", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := r.client.Do(request)
	if got := responseText(response, err); got != "200 ok" {
		t.Fatal(got)
	}
	if hints != "103 </a.css>" || response.Trailer.Get("X-Sum") != "7" {
		t.Errorf("got the hints %q and the trailers %v", hints, response.Trailer)
	}
}
