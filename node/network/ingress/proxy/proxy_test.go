package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/node/network/ingress/certs"
)

func TestRouting(t *testing.T) {
	unready, draining := namedBackend(t, "unready"), namedBackend(t, "draining")
	unready.State, draining.State = netmap.Unready, netmap.Draining
	r := newRig(t,
		service(netmap.Route{Host: "a.test"}, namedBackend(t, "root")),
		service(netmap.Route{Host: "a.test", Path: "/api"}, namedBackend(t, "api")),
		service(netmap.Route{Host: "a.test", Path: "/api/v2"}, namedBackend(t, "v2")),
		service(netmap.Route{Host: "*.test", Path: "/public"}, namedBackend(t, "wildcard")),
		service(netmap.Route{Host: "plain.test", Certificate: "none"}, namedBackend(t, "plain")),
		service(netmap.Route{Host: "secure.test", RedirectHTTP: true}, namedBackend(t, "secure")),
		service(netmap.Route{Host: "down.test"}, unready, draining))
	for url, want := range map[string]string{
		"http://a.test/":                    "200 root",
		"https://A.Test./apix":              "200 root",
		"http://a.test:8080/api":            "200 api",
		"http://a.test/api//x":              "200 api",
		"http://a.test/api/v2/x?y":          "200 v2",
		"http://b.test/public/":             "200 wildcard",
		"http://b.test/":                    "404 404 Not Found\n\nNo service is exposed",
		"http://c.b.test/public":            "404",
		"http://b.test/public/../admin":     "400",
		"http://b.test/public/%2e%2e/admin": "400",
		"http://a.test//api":                "400",
		"http://plain.test/":                "200 plain",
		"https://plain.test/":               "404",
		"http://secure.test/x?y":            `308 <a href="https://secure.test/x?y">`,
		"https://secure.test/":              "200 secure",
		"http://down.test/":                 "503 503 Service Unavailable\n\nThe service has no instance",
	} {
		if got := r.get(url); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestUnhealthyComposeServiceStaysReachable(t *testing.T) {
	unready := namedBackend(t, "unready")
	unready.State = netmap.Unready
	compose, other := service(netmap.Route{Host: "a.test"}, unready), service(netmap.Route{Host: "b.test"}, unready)
	compose.Compose, compose.FailOpen, other.FailOpen = &netmap.Compose{}, true, true
	r := newRig(t, compose, other)
	for url, want := range map[string]string{"http://a.test/": "200 unready", "http://b.test/": "503"} {
		if got := r.get(url); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestTargetPort(t *testing.T) {
	b := netmap.Backend{Ports: []netmap.Port{
		{Name: "dns", Protocol: "udp", Virtual: 53, Target: 1},
		{Name: "http", Protocol: "tcp", Virtual: 80, Target: 2},
		{Name: "admin", Protocol: "tcp", Virtual: 81, Target: 3},
	}}
	for route, want := range map[*netmap.Route]uint16{
		{}: 2, {PortIndex: 1}: 3, {PortName: "admin", Port: 80}: 3, {PortName: "renamed", Port: 80}: 2,
		{PortName: "renamed"}: 0, {PortName: "dns"}: 0, {Port: 82}: 0,
	} {
		if got := b.RoutePort(*route); got != want {
			t.Errorf("%+v: got %d, want %d", route, got, want)
		}
	}
}

func TestForwardingHeadersAreReplaced(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test"}, serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, r.RequestURI)
		for _, name := range []string{"For", "Proto", "Host", "Port", "Prefix"} {
			fmt.Fprint(w, " ", r.Header["X-Forwarded-"+name])
		}
		fmt.Fprint(w, " ", r.Header["X-Real-Ip"], r.Header["Upgrade"], r.Header["Accept-Encoding"])
	})))
	request, err := http.NewRequest(http.MethodGet, "https://a.test/a%2Fb?x=1;y", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = http.Header{
		"X-Forwarded-For": {"192.0.2.1"}, "X-Real-Ip": {"192.0.2.1"}, "X-Forwarded-Prefix": {"/x"},
		"Connection": {"Upgrade"}, "Upgrade": {"h2c"}, "Accept-Encoding": {"br"},
	}
	want := "200 a.test/a%2Fb?x=1;y [127.0.0.1] [https] [a.test] [443] [] [127.0.0.1] [] [br]"
	if got := responseText(r.client.Do(request)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOwnSiteIsPreferredAndMapIsFollowed(t *testing.T) {
	route, a, b, far := netmap.Route{Host: "a.test"}, namedBackend(t, "a"), namedBackend(t, "b"), namedBackend(t, "far")
	far.Node = "far"
	r := newRig(t, service(route, a, b, far))
	counts := map[string]int{}
	for range 10 {
		counts[r.get("http://a.test/")]++
	}
	if counts["200 a"] != 5 || counts["200 b"] != 5 {
		t.Errorf("responses: %v, want 5 each from a and b", counts)
	}
	a.State = netmap.Draining
	r.setMap(service(route, a, refusingBackend(t), far))
	await(t, "the backend at the other site", func() bool { return r.get("http://a.test/") == "200 far" })

	r.writeJSON(netmap.File, "damaged")
	await(t, "the damaged map to be reported", func() bool { return strings.Contains(r.status(), "read network map") })
	if got := r.get("http://a.test/"); got != "200 far" {
		t.Errorf("with a damaged map: got %q", got)
	}
}

func (r *rig) status() string {
	data, err := os.ReadFile(filepath.Join(r.dir, StatusFile))
	if err != nil {
		r.t.Fatal(err)
	}
	return string(data)
}

func TestRequestsAreRetriedOnlyWhenSafe(t *testing.T) {
	good := namedBackend(t, "good")
	good.Node = "far" // a backend at another site is tried last
	crashing := serverBackend(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	})
	for _, h2c := range []bool{false, true} {
		r := newRig(t,
			service(netmap.Route{Host: "refused.test", H2C: h2c}, refusingBackend(t), refusingBackend(t), good),
			service(netmap.Route{Host: "crash.test", H2C: h2c}, crashing, good))
		for _, c := range []struct{ method, host, body, want string }{
			{http.MethodPost, "refused.test", " order", "200 good order"},
			{http.MethodGet, "crash.test", "", "200 good"},
			{http.MethodPost, "crash.test", " order", "502 502 Bad Gateway"},
			{http.MethodPost, "crash.test", "", "502"},
		} {
			if got := r.send(c.method, "http://"+c.host, strings.NewReader(c.body)); !strings.HasPrefix(got, c.want) {
				t.Errorf("h2c %t, %+v: got %q", h2c, c, got)
			}
		}
	}
}

func TestRequestWaitsForStartingBackend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, key := New(Config{}, nil, slog.New(slog.DiscardHandler)), poolKey{host: "a.test"}
		p.table.Store(&table{pools: map[poolKey]*pool{key: {regular: backendSet{near: []*backend{{}}}}}})
		refused := dialError{errors.New("refused")}
		for listensAfter, want := range map[time.Duration]error{retryWindow / 2: nil, retryWindow * 2: refused} {
			began := time.Now()
			err := p.tryBackends(t.Context(), key, preference{}, func(*backend) (bool, error) {
				if time.Since(began) < listensAfter {
					return true, refused
				}
				return false, nil
			})
			if err != want {
				t.Errorf("backend listens after %v: got %v, want %v", listensAfter, err, want)
			}
		}
	})
}

// Each message is echoed before the client sends the next one, as in a bidirectional gRPC stream.
func TestBidirectionalStreamWithTrailers(t *testing.T) {
	echo := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		control := http.NewResponseController(w)
		_ = control.EnableFullDuplex()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); _ = control.Flush() {
			fmt.Fprintln(w, r.Proto, lines.Text())
		}
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	})
	r := newRig(t, service(netmap.Route{Host: "grpc.test", H2C: true}, echo),
		service(netmap.Route{Host: "a.test"}, echo))
	for _, c := range []struct {
		url, backend string
		enable       func(*http.Protocols, bool)
	}{
		{"https://grpc.test", "HTTP/2.0", (*http.Protocols).SetHTTP2},
		{"http://grpc.test", "HTTP/2.0", (*http.Protocols).SetUnencryptedHTTP2},
		{"https://a.test", "HTTP/1.1", (*http.Protocols).SetHTTP2},
		{"http://a.test", "HTTP/1.1", (*http.Protocols).SetHTTP1},
	} {
		body, send := io.Pipe()
		go fmt.Fprintln(send, 0)
		client := r.newClient(func(p *http.Protocols) { c.enable(p, true) })
		response, err := client.Post(c.url, "application/grpc", body)
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(response.Body)
		for i := range 3 {
			if i > 0 {
				fmt.Fprintln(send, i)
			}
			if want := fmt.Sprint(c.backend, " ", i); !lines.Scan() || lines.Text() != want {
				t.Fatalf("%s: got %q (%v), want %q", c.url, lines.Text(), lines.Err(), want)
			}
		}
		if send.Close(); lines.Scan() || response.Trailer.Get("Grpc-Status") != "0" {
			t.Errorf("%s: trailers %v (%v), want Grpc-Status", c.url, response.Trailer, lines.Err())
		}
		response.Body.Close()
	}
}

func webSocketBackend(t *testing.T) netmap.Backend {
	return serverBackend(t, func(w http.ResponseWriter, _ *http.Request) {
		c, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(c, buffered)
	})
}

func (r *rig) openWebSocket(url string) io.ReadWriteCloser {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	response, err := r.client.Do(request)
	if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		r.t.Fatal(responseText(response, err))
	}
	r.t.Cleanup(func() { response.Body.Close() })
	return response.Body.(io.ReadWriteCloser)
}

func wantEcho(t *testing.T, c io.ReadWriter) {
	t.Helper()
	fmt.Fprint(c, "ping")
	got := make([]byte, 4)
	if _, err := io.ReadFull(c, got); err != nil || string(got) != "ping" {
		t.Fatalf("got %q, %v, want an echo", got, err)
	}
}

func TestWebSocket(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test"}, webSocketBackend(t)),
		service(netmap.Route{Host: "h2c.test", H2C: true}, webSocketBackend(t)))
	for _, url := range []string{"http://a.test", "https://a.test", "https://h2c.test"} {
		wantEcho(t, r.openWebSocket(url))
	}
}

func TestPlainTCP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // this backend responds only after the client has half-closed the connection
		if c, err := l.Accept(); err == nil {
			request, _ := io.ReadAll(c)
			fmt.Fprintf(c, "got %s", request)
			c.Close()
		}
	}()
	r := newRig(t)
	r.setMap(service(netmap.Route{Listen: 5432}, refusingBackend(t), backendAt(l.Addr())),
		service(netmap.Route{Listen: 5050}))
	want := `{"ports":[80,443,5432],"problems":["cannot expose TCP port 5050: the node itself uses it"]}`
	await(t, want, func() bool { return r.status() == want })
	c, err := net.Dial("tcp", r.sockets.address(5432))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "query")
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || string(got) != "got query" {
		t.Errorf("got %q, %v", got, err)
	}
	r.setMap()
	await(t, "the port to close", func() bool { return r.status() == `{"ports":[80,443]}` })
}

func TestMailPortIsNotExposed(t *testing.T) {
	for _, route := range []netmap.Route{{Listen: 25}, {Listen: 2587, Port: 587}} {
		r := newRig(t)
		r.setMap(service(route, refusingBackend(t)))
		want := fmt.Sprintf(`{"ports":[80,443],"problems":["cannot expose TCP port %d: a mail server`, route.Listen)
		await(t, want, func() bool { return strings.HasPrefix(r.status(), want) })
	}
}

func TestACMEChallenge(t *testing.T) {
	b := namedBackend(t, "backend")
	r := newRig(t, service(netmap.Route{Host: "a.test", Certificate: "acme", RedirectHTTP: true}, b),
		service(netmap.Route{Host: "own.test", Certificate: "file"}, b))
	r.writeJSON(certs.File, certs.Bundle{Thumbprint: "print"})
	await(t, "the response", func() bool { return r.get("http://a.test"+challengePath+"t-1") == "200 t-1.print" })
	for url, want := range map[string]string{
		"http://new.test" + challengePath + "t":     "200 t.print",
		"http://own.test" + challengePath + "t":     "200 backend",
		"http://new.test" + challengePath + "a<b>c": "404",
	} {
		if got := r.get(url); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}

func TestReplacementFailsNoRequest(t *testing.T) {
	r := newRig(t, service(netmap.Route{Host: "a.test"}, namedBackend(t, "ok")),
		service(netmap.Route{Host: "ws.test"}, webSocketBackend(t)))
	socket := r.openWebSocket("http://ws.test")
	var clients sync.WaitGroup
	var stopped atomic.Bool
	var responses atomic.Int64
	defer clients.Wait()
	defer stopped.Store(true)
	for _, enable := range []func(*http.Protocols, bool){(*http.Protocols).SetHTTP1, (*http.Protocols).SetHTTP2} {
		client := r.newClient(func(p *http.Protocols) { enable(p, true) })
		clients.Go(func() {
			for ; !stopped.Load(); responses.Add(1) {
				if got := responseText(client.Post("https://a.test", "", strings.NewReader("!"))); got != "200 ok!" {
					t.Errorf("got %q", got)
				}
			}
		})
	}
	awaitRequests := func() {
		before := responses.Load()
		await(t, "more requests", func() bool { return responses.Load() > before+50 })
	}
	awaitRequests()
	r.startProxy()
	clients.Go(r.stop)
	awaitRequests()
	wantEcho(t, socket)
	socket.Close()
	r.stop()
	awaitRequests()
}

func TestLocalityExcludesBackendsOfOtherSites(t *testing.T) {
	b := namedBackend(t, "other shop")
	b.Locality = netmap.SiteLocal
	m := &netmap.Map{Services: map[string]*netmap.Service{"till": service(netmap.Route{Host: "till"}, b)}}
	if got := newTable(m, &table{}).backends; len(got) > 0 {
		t.Errorf("got the backends %v", got)
	}
}
