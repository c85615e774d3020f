package check

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

const v4, v6 = mesos.NetworkInfo_IPv4, mesos.NetworkInfo_IPv6

// here returns the test's own network. It cannot use NetworkOf, which looks at the main thread, because a test helper
// may have moved that thread to another network namespace.
func here() Network { return Network{path: ownNetns} }

func portOf(t *testing.T, s *httptest.Server) uint32 {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	if err != nil {
		t.Fatal(err)
	}
	return uint32(port)
}

// closedPort returns a port that nothing listens on.
func closedPort(t *testing.T) uint32 {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return uint32(l.Addr().(*net.TCPAddr).Port)
}

func TestHTTPProbe(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/teapot", func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || r.URL.Query().Get("a") != "b" {
			t.Errorf("%s %s", r.Method, r.URL)
		}
		w.WriteHeader(418)
	})
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/teapot?a=b", http.StatusFound) })
	mux.HandleFunc("/named", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://localhost:"+r.Host[strings.LastIndex(r.Host, ":")+1:]+"/teapot?a=b", http.StatusFound)
	})
	mux.HandleFunc("/nowhere", func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusNotModified) })
	mux.HandleFunc("/round", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/round", http.StatusFound) })
	mux.HandleFunc("/cut", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "100")
		w.Write([]byte("not all"))
	})
	plain, secure := httptest.NewServer(mux), httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	for _, c := range []struct {
		name, scheme string
		port         uint32
		path         string
		code         uint32 // 0 means that the probe fails
		err          string
	}{
		{"code", "http", portOf(t, plain), "/teapot?a=b", 418, ""},
		{"an untrusted certificate", "https", portOf(t, secure), "/teapot?a=b", 418, ""},
		{"redirect", "http", portOf(t, plain), "/moved", 418, ""},
		{"redirect to a name", "http", portOf(t, plain), "/named", 418, ""},
		{"redirect without a location", "http", portOf(t, plain), "/nowhere", 304, ""},
		{"endless redirects", "http", portOf(t, plain), "/round", 0, "redirected more than 50 times"},
		{"no path", "http", portOf(t, plain), "", 404, ""},
		{"a truncated response", "http", portOf(t, plain), "/cut", 0, "read response"},
		{"nobody listens", "http", closedPort(t), "/", 0, "connection refused"},
		{"not HTTPS", "https", portOf(t, plain), "/", 0, "HTTP response"},
		{"no such port", "http", 70000, "/", 0, "invalid port number 70000"},
		{"no URL", "http", portOf(t, plain), "/%zz", 0, "invalid URL escape"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := here().HTTP(Request{Scheme: c.scheme, Port: c.port, Path: c.path})(t.Context())
			if c.err != "" {
				if err == nil || !strings.Contains(err.Error(), c.err) || errors.Is(err, ErrUnavailable) {
					t.Errorf("%v, %v, want %s", s, err, c.err)
				}
				return
			}
			if err != nil || s.GetType() != mesos.CheckInfo_HTTP || s.GetHttp().GetStatusCode() != c.code {
				t.Errorf("%v, %v, want %d", s, err, c.code)
			}
		})
	}
}

func TestHTTPProbeErrorsHideTheQuery(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/cut", func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Content-Length", "100") })
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "/%zz?"+r.URL.RawQuery)
		w.WriteHeader(http.StatusFound)
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	for want, r := range map[string]Request{
		"connection refused": {Port: closedPort(t), Path: `/h?a="b c"&token=hunter2`},
		"invalid URL escape": {Port: portOf(t, server), Path: "/%zz?token=hunter2"},
		"read response":      {Port: portOf(t, server), Path: "/cut?token=hunter2"},
		"Location header":    {Port: portOf(t, server), Path: "/moved?token=hunter2"},
	} {
		r.Scheme = "http"
		_, err := here().HTTP(r)(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q without the token", r.Path, err, want)
		}
	}
}

// statusCodes returns the results of a check and of a health check that send the same request.
func statusCodes(t *testing.T, r Request) (codes [2]uint32) {
	t.Helper()
	runtime.LockOSThread() // keeps this thread in the test's network namespace
	defer runtime.UnlockOSThread()
	target := Target{PID: unix.Gettid()}
	check := target.CheckProbe(&mesos.CheckInfo{
		Type: mesos.CheckInfo_HTTP.Enum(),
		Http: &mesos.CheckInfo_Http{Port: &r.Port, Path: &r.Path, SameOrigin: &r.SameOrigin, PublicHost: &r.PublicHost},
	})
	health := target.HealthProbe(&mesos.HealthCheck{
		Type: mesos.HealthCheck_HTTP.Enum(),
		Http: &mesos.HealthCheck_HTTPCheckInfo{
			Port: &r.Port, Path: &r.Path, SameOrigin: &r.SameOrigin, PublicHost: &r.PublicHost,
		},
	})
	for n, probe := range []Probe{check, health} {
		status, err := probe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		codes[n] = status.GetHttp().GetStatusCode()
	}
	return codes
}

func TestSameOriginProbeDoesNotLeaveTheServer(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		locations := map[string]string{
			"/relative": "/failing", "/absolute": "http://" + r.Host + "/failing",
			"/https": "https://" + r.Host + "/", "/other": other.URL, "/login": "/other",
		}
		if to := locations[r.URL.Path]; to != "" {
			http.Redirect(w, r, to, http.StatusFound)
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()

	for path, want := range map[string]uint32{"/relative": 503, "/absolute": 503, "/https": 302, "/other": 302, "/login": 302} {
		got := statusCodes(t, Request{Port: portOf(t, server), Path: path, SameOrigin: true})
		if got != [2]uint32{want, want} {
			t.Errorf("%s: got %v, want %d", path, got, want)
		}
	}
	if got := statusCodes(t, Request{Port: portOf(t, server), Path: "/other"}); got != [2]uint32{404, 404} {
		t.Errorf("got %v, want a framework's probe to follow the redirect", got)
	}
}

func TestProbeUsesThePublicHostIfItsAddressIsRejected(t *testing.T) {
	const host = "shop.example.org"
	var byAddress atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == host {
			http.Redirect(w, r, "https://"+host+"/", http.StatusMovedPermanently)
			return
		}
		byAddress.Add(1)
		code, err := strconv.Atoi(r.URL.Path[1:])
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(code)
	}))
	defer server.Close()

	for path, want := range map[string]uint32{"/400": 301, "/404": 301, "/close": 301, "/200": 200, "/503": 503} {
		got := statusCodes(t, Request{Port: portOf(t, server), Path: path, PublicHost: host})
		if got != [2]uint32{want, want} {
			t.Errorf("%s: got %v, want %d", path, got, want)
		}
	}

	r := Request{Scheme: "http", Port: portOf(t, server), Path: "/401", PublicHost: host, Expected: []uint32{401}}
	if s, err := here().HTTP(r)(t.Context()); s.GetHttp().GetStatusCode() != 401 {
		t.Errorf("got %v and %v, want the expected status", s, err)
	}

	r.Path = "/400"
	probe := here().HTTP(r)
	byAddress.Store(0)
	for range 3 {
		if s, err := probe(t.Context()); s.GetHttp().GetStatusCode() != 301 || byAddress.Load() != 1 {
			t.Errorf("got %v and %v after %d rejections, want only one", s, err, byAddress.Load())
		}
	}
}

func TestProbeSendsThePublicHostAsServerName(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if hello.ServerName != "shop.example.org" {
			return nil, errors.New("unknown name")
		}
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()

	r := Request{Scheme: "https", Port: portOf(t, server), PublicHost: "shop.example.org"}
	if s, err := here().HTTP(r)(t.Context()); s.GetHttp().GetStatusCode() != 404 {
		t.Errorf("got %v and %v, want the server's response", s, err)
	}
}

func TestHTTPProbeOfUnresponsiveServerTimesOut(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close() // never accepts, but the kernel completes the handshake
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if s, err := here().HTTP(Request{Scheme: "http", Port: uint32(l.Addr().(*net.TCPAddr).Port), Path: "/"})(ctx); err == nil {
		t.Errorf("%v", s)
	}
}

func TestTCPProbe(t *testing.T) {
	for _, c := range []struct {
		network  string
		protocol mesos.NetworkInfo_Protocol
	}{{"tcp4", v4}, {"tcp6", v6}} {
		l, err := net.Listen(c.network, net.JoinHostPort(loopback(c.protocol).String(), "0"))
		if err != nil {
			t.Logf("%s: %v", c.network, err) // IPv6 is unavailable
			continue
		}
		port := uint32(l.Addr().(*net.TCPAddr).Port)
		if s, err := here().TCP(port, c.protocol)(t.Context()); err != nil || !s.GetTcp().GetSucceeded() {
			t.Errorf("%s: %v, %v", c.network, s, err)
		}
		l.Close()
		if s, err := here().TCP(port, c.protocol)(t.Context()); err != nil || s.GetTcp().GetSucceeded() || s.GetTcp().Succeeded == nil {
			t.Errorf("%s, closed: %v, %v", c.network, s, err)
		}
	}
	if _, err := here().TCP(65536, v4)(t.Context()); err == nil || errors.Is(err, ErrUnavailable) {
		t.Errorf("port 65536: %v", err)
	}
}

func TestProbesReachAdvertisedAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.7:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.NotFoundHandler()}
	go server.Serve(l)
	defer server.Close()
	at := l.Addr().(*net.TCPAddr).AddrPort()
	port := uint32(at.Port())
	n := here()
	n.advertised = func() []netip.Addr { return []netip.Addr{at.Addr().Unmap()} }
	if s, err := n.TCP(port, v4)(t.Context()); err != nil || !s.GetTcp().GetSucceeded() {
		t.Errorf("TCP: %v, %v", s, err)
	}
	if s, err := n.HTTP(Request{Scheme: "http", Port: port, Path: "/"})(t.Context()); err != nil || s.GetHttp().GetStatusCode() != 404 {
		t.Errorf("HTTP: %v, %v", s, err)
	}
	server.Close()
	for _, probe := range []Probe{n.tcpHealth(port, v4), n.HTTP(Request{Scheme: "http", Port: port, Path: "/"})} {
		_, err := probe(t.Context())
		for _, address := range []string{"127.0.0.1:", "127.0.0.7:"} {
			if err == nil || !strings.Contains(err.Error(), "connect to "+address) {
				t.Errorf("error %v does not name %s", err, address)
			}
		}
	}
}

func TestTCPProbeOfUnresponsiveServerTimesOut(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	port := name.(*unix.SockaddrInet4).Port
	for range 8 { // fill the accept queue
		ctx, cancel := context.WithTimeoutCause(t.Context(), 100*time.Millisecond, errors.New("too late"))
		conn, err := here().dial(ctx, netip.AddrPortFrom(loopback(v4), uint16(port)))
		if err == nil {
			defer conn.Close()
			cancel()
			continue
		}
		if _, err := here().TCP(uint32(port), v4)(ctx); err == nil || !strings.Contains(err.Error(), "too late") {
			t.Error(err)
		}
		cancel()
		return
	}
	t.Error("test setup failed to fill the listener's accept queue")
}

func TestProbesEnterTheNetworkOfTheContainer(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN)
	ns, port := namespace(t)
	n := Network{path: ns}
	for range 20 {
		if s, err := n.TCP(port, v4)(t.Context()); err != nil || !s.GetTcp().GetSucceeded() {
			t.Fatalf("TCP check inside the namespace failed: %v, %v", s, err)
		}
		if s, err := here().TCP(port, v4)(t.Context()); err != nil || s.GetTcp().GetSucceeded() {
			t.Fatalf("outside: %v, %v", s, err)
		}
	}
	if s, err := n.HTTP(Request{Scheme: "http", Port: port, Path: "/"})(t.Context()); err != nil || s.GetHttp().GetStatusCode() != 418 {
		t.Errorf("%v, %v", s, err)
	}
}

// namespace creates a network namespace with a server in it, and returns its path and the server's port.
func namespace(t *testing.T) (path string, port uint32) {
	t.Helper()
	type made struct {
		fd  int
		l   net.Listener
		err error
	}
	ready := make(chan made)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits instead of being reused
		var m made
		defer func() { ready <- m }()
		if m.err = unix.Unshare(unix.CLONE_NEWNET); m.err != nil {
			return
		}
		if m.err = loopbackUp(); m.err != nil {
			return
		}
		if m.fd, m.err = unix.Open(ownNetns, unix.O_RDONLY|unix.O_CLOEXEC, 0); m.err == nil {
			m.l, m.err = net.Listen("tcp4", "127.0.0.1:0")
		}
	}()
	m := <-ready
	if m.err != nil {
		t.Fatal(m.err)
	}
	s := &httptest.Server{Listener: m.l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(418) })}}
	s.Start()
	t.Cleanup(func() { s.Close(); unix.Close(m.fd) })
	return "/proc/self/fd/" + strconv.Itoa(m.fd), portOf(t, s)
}

func loopbackUp() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}

func TestProbeOfMissingNamespaceIsUnavailable(t *testing.T) {
	n := NetworkOf(1 << 30)
	if _, err := n.TCP(80, v4)(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("TCP: %v", err)
	}
	if _, err := n.HTTP(Request{Scheme: "http", Port: 80, Path: "/"})(t.Context()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("HTTP: %v", err)
	}
}

// BenchmarkTCP measures the cost of one TCP probe.
func BenchmarkTCP(b *testing.B) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	probe := here().TCP(uint32(l.Addr().(*net.TCPAddr).Port), v4)
	before := cpu(b)
	for b.Loop() {
		if _, err := probe(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpu(b)-before)/float64(b.N), "cpu-ns/op") // includes the server's CPU time
}

// cpu returns the CPU time of this process in nanoseconds.
func cpu(b *testing.B) int64 {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return unix.TimevalToNsec(u.Utime) + unix.TimevalToNsec(u.Stime)
}
