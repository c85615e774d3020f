package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"

	"muster/node/lib/singleconn"
	"muster/node/netmap"
)

const parkingRequest = "GET /a HTTP/1.1\r\nHost: a.test\r\n\r\n"

// newEchoingProxy returns a proxy that is not running, and whose server describes each request in its response.
func newEchoingProxy(t *testing.T, cfg Config) *Proxy {
	cfg.HTTPPort = 80
	cfg.HTTPSPort = 443
	p := New(cfg, nil, slog.New(slog.DiscardHandler))
	p.tls.SessionTicketsDisabled = true // on an unbuffered pipe, they would block the handshake
	p.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a short body fails the test's comparison
		fmt.Fprintf(w, "%s %s %s%s", p.originOf(r).scheme, r.Method, r.URL, body)
	})
	t.Cleanup(func() {
		p.server.Close()
		p.parking.close()
	})
	return p
}

func (l *parkingLot) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.parked)
}

func connectPipe(p *Proxy, port uint16) net.Conn {
	client, server := net.Pipe()
	p.serve(context.Background(), &singleconn.Listener{Conn: server}, port)
	return client
}

// pipeClient is an HTTP/1 client in a synctest bubble.
type pipeClient struct {
	net.Conn
	wire      *pausingConn // below TLS
	scheme    string
	responses chan string // closed when the connection is
}

// pausingConn pauses in the middle of each write if pause is set.
type pausingConn struct {
	net.Conn
	pause time.Duration
}

func (c *pausingConn) Write(p []byte) (int, error) {
	if c.pause == 0 {
		return c.Conn.Write(p)
	}
	n, err := c.Conn.Write(p[:len(p)/2])
	if err != nil {
		return n, err
	}
	time.Sleep(c.pause)
	rest, err := c.Conn.Write(p[n:])
	return n + rest, err
}

// withPipeClients runs a test in virtual time, once without and once with TLS.
func withPipeClients(t *testing.T, test func(*testing.T, *Proxy, *pipeClient)) {
	for scheme, port := range map[string]uint16{"http": 80, "https": 443} {
		t.Run(scheme, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newEchoingProxy(t, Config{})
				wire := &pausingConn{Conn: connectPipe(p, port)}
				defer wire.Close()
				c := &pipeClient{Conn: wire, wire: wire, scheme: scheme, responses: make(chan string, 10)}
				if scheme == "https" {
					secure := tls.Client(wire, &tls.Config{InsecureSkipVerify: true})
					if err := secure.Handshake(); err != nil {
						t.Fatal(err)
					}
					c.Conn = secure
				}
				go c.readResponses()
				fmt.Fprint(c, parkingRequest)
				c.want(t, "GET /a")
				test(t, p, c)
			})
		})
	}
}

func (c *pipeClient) readResponses() {
	defer close(c.responses)
	for reader := bufio.NewReader(c); ; {
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			return
		}
		c.responses <- responseText(response, nil)
	}
}

func (c *pipeClient) want(t *testing.T, requests ...string) {
	t.Helper()
	for _, request := range requests {
		if got, want := <-c.responses, "200 "+c.scheme+" "+request; got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func wantConnections(t *testing.T, p *Proxy, open, parked int) {
	t.Helper()
	synctest.Wait()
	if int(p.open.Load()) != open || p.parking.size() != parked {
		t.Fatalf("got %d open and %d parked connections, want %d and %d", p.open.Load(), p.parking.size(), open, parked)
	}
}

func TestIdleConnectionIsParkedAndResumed(t *testing.T) {
	withPipeClients(t, func(t *testing.T, p *Proxy, c *pipeClient) {
		for _, emptyLine := range []string{"", "\r\n", ""} {
			wantConnections(t, p, 1, 0)
			time.Sleep(clientIdleTimeout - time.Second)
			wantConnections(t, p, 1, 1)
			fmt.Fprint(c, emptyLine+parkingRequest)
			c.want(t, "GET /a")
		}
		time.Sleep(time.Second)
		c.Close()
		wantConnections(t, p, 0, 0)
	})
}

func TestPipelinedRequestsSurviveAPauseAtEveryByte(t *testing.T) {
	const requests = parkingRequest + "POST /b HTTP/1.1\r\nHost: a.test\r\nContent-Length: 5\r\n\r\n body" +
		"PUT /c HTTP/1.1\r\nHost: a.test\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n body\r\n0\r\n\r\n" + parkingRequest
	withPipeClients(t, func(t *testing.T, _ *Proxy, c *pipeClient) {
		for _, pause := range []time.Duration{parkDelay, time.Second} {
			for i := 1; i < len(requests); i++ {
				fmt.Fprint(c, requests[:i])
				time.Sleep(pause)
				fmt.Fprint(c, requests[i:])
				c.want(t, "GET /a", "POST /b body", "PUT /c body", "GET /a")
				time.Sleep(time.Duration(i%2) * pause)
			}
		}
	})
}

func TestPartialTLSRecordSurvivesParking(t *testing.T) {
	withPipeClients(t, func(t *testing.T, _ *Proxy, c *pipeClient) {
		c.wire.pause = time.Second
		fmt.Fprint(c, parkingRequest+parkingRequest)
		c.want(t, "GET /a", "GET /a")
	})
}

func TestParkingKeepsTimeouts(t *testing.T) {
	for _, test := range []struct {
		before, after string // sent before and after a pause of one second
		want          time.Duration
	}{
		{"", "", clientIdleTimeout},
		{"", "\r\n", clientIdleTimeout},
		{"G", "", clientIdleTimeout},
		{"GET /", "", readHeaderTimeout},
		{"", "GET /a HTTP/1.1\r\n", time.Second + readHeaderTimeout},
	} {
		withPipeClients(t, func(t *testing.T, p *Proxy, c *pipeClient) {
			began := time.Now()
			for _, text := range []string{test.before, test.after} {
				if text != "" {
					fmt.Fprint(c, text)
				}
				time.Sleep(time.Second)
			}
			for range c.responses {
			}
			if got := time.Since(began); got != test.want {
				t.Errorf("%q, %q: closed after %v, want %v", test.before, test.after, got, test.want)
			}
			time.Sleep(time.Second)
			wantConnections(t, p, 0, 0)
		})
	}
}

func TestDrainKeepsParkedConnectionsForTheGracePeriod(t *testing.T) {
	withPipeClients(t, func(t *testing.T, p *Proxy, c *pipeClient) {
		time.Sleep(time.Second)
		drained := make(chan time.Duration)
		go func(began time.Time) {
			p.drain()
			drained <- time.Since(began)
		}(time.Now())
		time.Sleep(idleGrace - time.Second)
		fmt.Fprint(c, parkingRequest)
		c.want(t, "GET /a")
		if took := <-drained; took < idleGrace || took > idleGrace+time.Second {
			t.Errorf("draining took %v, want %v", took, idleGrace)
		}
		wantConnections(t, p, 0, 0)
	})
}

func TestParkedConnectionIsClosedIfTheServerIs(t *testing.T) {
	withPipeClients(t, func(t *testing.T, p *Proxy, c *pipeClient) {
		time.Sleep(time.Second)
		p.server.Close()
		fmt.Fprint(c, "G")
		if response, open := <-c.responses; open {
			t.Errorf("got %q", response)
		}
		wantConnections(t, p, 0, 0)
	})
}

func TestHTTP2ConnectionIsNotParked(t *testing.T) {
	for scheme, port := range map[string]uint16{"http": 80, "https": 443} {
		synctest.Test(t, func(t *testing.T) {
			p := newEchoingProxy(t, Config{})
			transport := &http.Transport{
				Protocols: &http.Protocols{}, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
				DialContext: func(context.Context, string, string) (net.Conn, error) {
					return connectPipe(p, port), nil
				},
			}
			transport.Protocols.SetHTTP2(true)
			transport.Protocols.SetUnencryptedHTTP2(true)
			for range 2 {
				got := responseText((&http.Client{Transport: transport}).Get(scheme + "://a.test/a"))
				if got != "200 "+scheme+" GET /a" {
					t.Errorf("%s: got %q", scheme, got)
				}
				time.Sleep(time.Second)
				wantConnections(t, p, 1, 0)
			}
			time.Sleep(2 * clientIdleTimeout)
			wantConnections(t, p, 0, 0)
		})
	}
}

func TestProxyProtocolHeaderSurvivesParking(t *testing.T) {
	p := newEchoingProxy(t, Config{
		ProxyProtocol: true, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	})
	p.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := p.originOf(r)
		fmt.Fprint(w, from.scheme, " ", from.client, " ", from.proxied)
	})
	address := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
	header := proxyproto.HeaderProxyFromAddrs(2, address, address)
	if err := header.SetTLVs([]proxyproto.TLV{
		{Type: proxyproto.PP2_TYPE_SSL, Value: []byte{tlvparse.PP2_BITFIELD_CLIENT_SSL, 0, 0, 0, 0, 0x21, 0, 1, '3'}},
	}); err != nil {
		t.Fatal(err)
	}
	for i, port := range []uint16{80, 443} {
		c, err := net.Dial("tcp", serveOnLoopback(t, p, port))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := header.WriteTo(c); err != nil {
			t.Fatal(err)
		}
		if port == 443 {
			c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
		}
		reader := bufio.NewReader(c)
		for range 2 {
			fmt.Fprint(c, parkingRequest)
			if got := responseText(http.ReadResponse(reader, nil)); got != "200 https 192.0.2.1 true" {
				t.Fatalf("port %d: got %q", port, got)
			}
			await(t, "the connection to be parked", func() bool { return p.parking.size() == i+1 })
		}
	}
}

// serveOnLoopback serves one of the proxy's ports on a free loopback port, and returns its address.
func serveOnLoopback(t testing.TB, p *Proxy, port uint16) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go p.serve(t.Context(), l, port)
	return l.Addr().String()
}

func TestUpgradedConnectionIsNotParked(t *testing.T) {
	withPipeClients(t, func(t *testing.T, p *Proxy, c *pipeClient) {
		received := make(chan string, 1)
		synctest.Wait()
		p.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			buffer := make([]byte, serverBufferSize)
			n, _ := conn.Read(buffer) // an error fails the comparison
			received <- string(buffer[:n])
		})
		fmt.Fprint(c, parkingRequest)
		time.Sleep(2 * clientIdleTimeout)
		fmt.Fprint(c, "ping")
		if got := <-received; got != "ping" {
			t.Errorf("got %q", got)
		}
	})
}

func TestHalfCloseReachesUpgradedConnection(t *testing.T) {
	received := make(chan string, 2)
	r := newRig(t, service(netmap.Route{Host: "a.test"}, serverBackend(t, func(w http.ResponseWriter, _ *http.Request) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_ = c.(*net.TCPConn).CloseWrite() // a failure blocks the client
		got, err := io.ReadAll(c)
		received <- fmt.Sprint(string(got), " ", err)
	})))
	for _, url := range []string{"http://a.test", "https://a.test"} {
		socket := r.openWebSocket(url)
		if _, err := io.ReadAll(socket); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(socket, "ping")
		socket.Close()
		if got := <-received; got != "ping <nil>" {
			t.Errorf("%s: the backend received %q", url, got)
		}
	}
}
