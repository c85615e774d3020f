package proxy

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/durable"
	"muster/node/netmap"
	"muster/node/network/companion"
)

// fakeSockets replaces each requested listen address with a free loopback port. Like the real implementation, it gives
// successive proxies the same socket for the same address.
type fakeSockets struct {
	t     *testing.T
	ready chan struct{}

	mu        sync.Mutex
	listeners map[uint16]*net.TCPListener
}

func (s *fakeSockets) Listen(_, address string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	port := netip.MustParseAddrPort(address).Port()
	if s.listeners[port] == nil {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return nil, err
		}
		s.t.Cleanup(func() { l.Close() })
		s.listeners[port] = l
	}
	f, err := companion.Duplicate(s.listeners[port])
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return net.FileListener(f)
}

func (s *fakeSockets) Ready() error {
	s.ready <- struct{}{}
	return nil
}

// address returns the loopback address that replaces the given port, or "" if the port is not open.
func (s *fakeSockets) address(port uint16) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listeners[port] == nil {
		return ""
	}
	return s.listeners[port].Addr().String()
}

type rig struct {
	t       *testing.T
	cfg     Config
	dir     string
	sockets *fakeSockets
	client  *http.Client
	stop    func() // drains the first proxy
}

// newRig starts a proxy that routes to the given services.
func newRig(t *testing.T, services ...*netmap.Service) *rig {
	return newConfiguredRig(t, Config{}, services...)
}

// newConfiguredRig is like newRig, and uses the settings for trusted proxies in cfg.
func newConfiguredRig(t *testing.T, cfg Config, services ...*netmap.Service) *rig {
	r := &rig{t: t, cfg: cfg, dir: t.TempDir()}
	r.sockets = &fakeSockets{t: t, ready: make(chan struct{}, 1), listeners: map[uint16]*net.TCPListener{}}
	r.setMap(services...)
	r.stop = r.startProxy()
	r.client = r.newClient(func(p *http.Protocols) { p.SetHTTP1(true) })
	return r
}

// startProxy starts a proxy. The returned function shuts the proxy down gracefully and waits for it to finish.
func (r *rig) startProxy() (stop func()) {
	p := New(Config{
		MapDir: r.dir, Dir: r.dir, Address: netip.IPv6Unspecified(), HTTPPort: 80, HTTPSPort: 443,
		Reserved: []uint16{5050}, TrustedProxies: r.cfg.TrustedProxies, ProxyProtocol: r.cfg.ProxyProtocol,
	}, r.sockets, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	select {
	case err := <-done:
		r.t.Fatal(err)
	case <-r.sockets.ready:
	}
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			r.t.Error(err)
		}
	})
	r.t.Cleanup(func() {
		p.server.Close() // skips the wait for idle connections
		p.parking.close()
		stop()
	})
	return stop
}

func (r *rig) newClient(protocols func(*http.Protocols)) *http.Client {
	transport := &http.Transport{
		Protocols: &http.Protocols{}, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			port := uint16(80)
			if _, p, _ := net.SplitHostPort(address); p == "443" {
				port = 443
			}
			return new(net.Dialer).DialContext(ctx, network, r.sockets.address(port))
		},
	}
	protocols(transport.Protocols)
	r.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (r *rig) writeJSON(name string, v any) {
	data, err := json.Marshal(v)
	if err == nil {
		err = durable.Swap(filepath.Join(r.dir, name), data, 0o600)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) setMap(services ...*netmap.Service) {
	m := &netmap.Map{Self: "self", Nodes: map[netmap.NodeID]*netmap.Node{}, Services: map[string]*netmap.Service{}}
	for id, site := range map[netmap.NodeID]string{"self": "a", "near": "a", "far": "b"} {
		m.Nodes[id] = &netmap.Node{Site: site, Blocks: []netip.Prefix{netip.MustParsePrefix("10.213.0.0/24")}}
	}
	for i, s := range services {
		s.VIP = netip.MustParseAddr("10.214.0.1")
		m.Services[fmt.Sprint(i)] = s
	}
	r.writeJSON(netmap.File, m)
}

func service(route netmap.Route, backends ...netmap.Backend) *netmap.Service {
	return &netmap.Service{Routes: []netmap.Route{route}, Backends: backends}
}

func backendAt(address net.Addr) netmap.Backend {
	a := netip.MustParseAddrPort(address.String())
	return netmap.Backend{
		Node: "near", State: netmap.Ready, Address: a.Addr(), Ports: []netmap.Port{{Protocol: "tcp", Target: a.Port()}},
	}
}

// serverBackend starts a backend that speaks HTTP/1.1 and h2c.
func serverBackend(t *testing.T, h http.HandlerFunc) netmap.Backend {
	s := httptest.NewUnstartedServer(h)
	s.Config.Protocols = &http.Protocols{}
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	return backendAt(s.Listener.Addr())
}

// namedBackend starts a backend that responds with its name and the request body.
func namedBackend(t *testing.T, name string) netmap.Backend {
	return serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the test's comparison
		fmt.Fprintf(w, "%s%s", name, body)
	})
}

// refusingBackend returns a backend that refuses connections. Its port is bound, so that no other process can take it,
// but is not listening.
func refusingBackend(t *testing.T) netmap.Backend {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	address, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return backendAt(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: address.(*unix.SockaddrInet4).Port})
}

// send returns the status code and the body of a response, or the error.
func (r *rig) send(method, url string, body io.Reader) string {
	request, err := http.NewRequest(method, url, body)
	if err != nil {
		return err.Error()
	}
	return responseText(r.client.Do(request))
}

func (r *rig) get(url string) string { return r.send(http.MethodGet, url, nil) }

func responseText(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
