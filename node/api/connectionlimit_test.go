package api

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Pipes is a listener for in-memory connections, which work with virtual time.
type Pipes struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func NewPipes() *Pipes { return &Pipes{conns: make(chan net.Conn), done: make(chan struct{})} }

func (p *Pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *Pipes) Close() error   { p.once.Do(func() { close(p.done) }); return nil }
func (p *Pipes) Addr() net.Addr { return &net.IPAddr{} }

// Dial opens a client connection.
func (p *Pipes) Dial() net.Conn {
	here, there := net.Pipe()
	p.conns <- there
	return here
}

// AddressedConn is a connection with TCP addresses.
type AddressedConn struct{ net.Conn }

func (AddressedConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 40000}
}
func (AddressedConn) LocalAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 5051}
}

func TestListenerHoldsABoundedNumberOfConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPipes()
		l := newLimited(p, 2, nil)
		accepted := make(chan net.Conn, 3)
		failed := make(chan error, 1)
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					failed <- err
					return
				}
				accepted <- c
			}
		}()
		p.Dial()
		p.Dial()
		synctest.Wait()
		one := <-accepted
		go p.Dial()
		synctest.Wait()
		if len(accepted) != 1 {
			t.Fatalf("accepted %d connections at the limit, want 1", len(accepted)-1)
		}
		one.Close()
		one.Close() // a second Close must not free another slot
		synctest.Wait()
		if len(accepted) != 2 {
			t.Fatal("expected a waiting connection to be accepted after another one closed, but it was not")
		}
		l.Close()
		if err := <-failed; !errors.Is(err, net.ErrClosed) {
			t.Fatal(err)
		}
	})
}

// TestNoTaskTakesAllConnections checks that a task cannot use up all of the server's connections. Executors must still
// be able to reach their agent.
func TestNoTaskTakesAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPipes()
		from := "greedy"
		l := newLimited(p, 100, func(netip.AddrPort, netip.AddrPort) (string, error) { return from, nil })
		accepted := make(chan net.Conn, 1000)
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				accepted <- c
			}
		}()
		for range 300 {
			go func() {
				here, there := net.Pipe()
				t.Cleanup(func() { here.Close() })
				select {
				case p.conns <- AddressedConn{there}:
				case <-p.done:
				}
			}()
		}
		synctest.Wait()
		if n := len(accepted); n < 50 || n > 70 {
			t.Errorf("one task was allowed %d of the 100 connections, want 50 to 70", n)
		}
		from = "" // the next connection comes from another client
		before := len(accepted)
		here, there := net.Pipe()
		defer here.Close()
		p.conns <- AddressedConn{there}
		synctest.Wait()
		if len(accepted) != before+1 {
			t.Error("another client could not connect")
		}
		l.Close()
	})
}

// TestBurstOfKeepAliveClientsIsServed sends more concurrent requests than there are slots, as when every node queries
// the leader. The clients keep their connections open afterwards.
func TestBurstOfKeepAliveClientsIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, clients, each = 4, 40, 10 * time.Millisecond
		p := NewPipes()
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error)
		slow := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(each) })
		go func() { served <- Serve(ctx, p, slow, slots, nil, nil) }()
		began := time.Now()
		var all sync.WaitGroup
		for range clients {
			all.Go(func() {
				c := p.Dial()
				t.Cleanup(func() { c.Close() })
				time.Sleep(each)
				_, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
				if err == nil {
					_, err = http.ReadResponse(bufio.NewReader(c), nil)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if took := time.Since(began); took > 2*each*clients/slots {
			t.Errorf("took %v", took)
		}
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}

func TestPanicOfAHandlerIs500(t *testing.T) {
	rec := httptest.NewRecorder()
	h := recoverPanics(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("no") }), slog.New(slog.DiscardHandler))
	if h.ServeHTTP(rec, httptest.NewRequest("GET", "/", nil)); rec.Code != 500 || !strings.Contains(rec.Body.String(), "internal error") {
		t.Errorf("%d %s", rec.Code, rec.Body)
	}
}

// Limits that are exported for the external tests.
const (
	HeaderTimeout, BodyTimeout, DrainTimeout, StreamWrite = headerTimeout, bodyTimeout, drainTimeout, 30 * time.Second
	MaxHeader, MaxBody, BodiesBytes, FairBody             = maxHeader, maxBody, bodiesBytes, fairBody
)
