package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/lib/backoff"
)

// fakeMachine is an HTTP server behind an in-memory link, for tests in virtual time. It is its own net.Listener.
type fakeMachine struct {
	client   *Client
	accepted chan net.Conn
	closed   chan struct{}

	off, stalled atomic.Bool  // the machine has no power; its daemon gets no CPU time
	delay        atomic.Int64 // of each handshake and of the data to the client
	dials, pings atomic.Int64
}

// startMachine serves /health, and /call with the handler.
func startMachine(t *testing.T, call http.HandlerFunc) *fakeMachine {
	m := &fakeMachine{accepted: make(chan net.Conn, 4096), closed: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc(healthPath, func(http.ResponseWriter, *http.Request) { m.pings.Add(1) })
	mux.HandleFunc("/", call)
	server := &http.Server{Handler: mux}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(m) }) // it returns ErrServerClosed

	var err error
	if m.client, err = New(Config{Address: "192.0.2.1", Patience: 5 * time.Second}); err != nil {
		t.Fatal(err)
	}
	m.client.dialer.dialContext = m.dial
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
		time.Sleep(time.Hour) // pending dials time out
		m.client.Close()
		for len(m.accepted) > 0 {
			(<-m.accepted).Close()
		}
	})
	return m
}

func (m *fakeMachine) Accept() (net.Conn, error) {
	select {
	case conn := <-m.accepted:
		return conn, nil
	case <-m.closed:
		return nil, net.ErrClosed
	}
}

func (m *fakeMachine) Close() error   { close(m.closed); return nil }
func (m *fakeMachine) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5050} }

func (m *fakeMachine) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	m.dials.Add(1)
	if !backoff.Sleep(ctx, time.Duration(m.delay.Load())) || m.off.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	near, far := net.Pipe()
	m.accepted <- serverEnd{far, m}
	return clientEnd{near, m}, nil
}

type clientEnd struct {
	net.Conn
	m *fakeMachine
}

func (c clientEnd) RemoteAddr() net.Addr { return c.m.Addr() }

// serverEnd sends nothing while the machine is off or its daemon is stalled.
type serverEnd struct {
	net.Conn
	m *fakeMachine
}

func (c serverEnd) Write(p []byte) (int, error) {
	for pause := time.Duration(c.m.delay.Load()); pause > 0 || c.m.off.Load() || c.m.stalled.Load(); pause = 0 {
		select {
		case <-time.After(max(pause, 100*time.Millisecond)):
		case <-c.m.closed:
			return 0, net.ErrClosed
		}
	}
	return c.Conn.Write(p)
}

// serveStream sends a header, and ends the response after an idle period.
func serveStream(idle time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush() // the client reports a failure
		if backoff.Sleep(r.Context(), idle) {
			_, _ = io.WriteString(w, "data")
		}
	}
}

func serveUpload(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }

func download(ctx context.Context, c *Client) error {
	body, err := c.Download(ctx, "/call")
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.ReadAll(body)
	return err
}

// uploadFor returns an upload whose source is idle for a period.
func uploadFor(idle time.Duration) func(context.Context, *Client) error {
	return func(ctx context.Context, c *Client) error {
		body, source := io.Pipe()
		defer time.AfterFunc(idle, func() { source.Close() }).Stop()
		return c.Upload(ctx, http.MethodPut, "/call", body)
	}
}

const transferTime = 5 * time.Minute

var transfers = map[string]struct {
	serve http.HandlerFunc
	run   func(context.Context, *Client) error
}{
	"download": {serveStream(transferTime), download},
	"upload":   {serveUpload, uploadFor(transferTime)},
}

func TestTransferFailsSoonAfterAPowerCut(t *testing.T) {
	for name, transfer := range transfers {
		for cutAt := time.Second / 4; cutAt < 5*time.Second; cutAt += time.Second / 2 { // each phase of the pings
			synctest.Test(t, func(t *testing.T) {
				m, began := startMachine(t, transfer.serve), time.Now()
				time.AfterFunc(cutAt, func() { m.off.Store(true) })
				err := transfer.run(t.Context(), m.client)

				got, ok := errors.AsType[*UnresponsiveError](err)
				took := time.Since(began) - cutAt
				if !ok || got.Reachable || got.Address != m.client.Address() ||
					!Temporary(err) || took > 8*time.Second {
					t.Errorf("%s, cut at %v: got %v after %v", name, cutAt, err, took)
				}
			})
		}
	}
}

func TestHealthyTransferIsNeverAborted(t *testing.T) {
	for name, transfer := range transfers {
		for condition, disturb := range map[string]func(*fakeMachine){
			"an idle stream": func(*fakeMachine) {},
			"a starved daemon": func(m *fakeMachine) {
				m.stalled.Store(true)
				time.Sleep(2 * time.Minute)
				m.stalled.Store(false)
			},
			"a queue that grows to 25 s": func(m *fakeMachine) {
				for range 36 {
					m.delay.Add(int64(701 * time.Millisecond)) // so that no response arrives at the instant of a tick
					time.Sleep(time.Second)
				}
			},
			"a short outage": func(m *fakeMachine) {
				m.off.Store(true)
				time.Sleep(3 * time.Second)
				m.off.Store(false)
			},
		} {
			synctest.Test(t, func(t *testing.T) {
				m := startMachine(t, transfer.serve)
				time.AfterFunc(1500*time.Millisecond, func() { disturb(m) })
				if err := transfer.run(t.Context(), m.client); err != nil {
					t.Errorf("%s with %s: %v", name, condition, err)
				}
			})
		}
	}
}

// The upload's own data has filled the link's queue, so no probe returns in time.
func TestUploadContinuesWhileItsDataIsAcknowledged(t *testing.T) {
	for _, body := range []io.Reader{strings.NewReader("a chunk"), io.MultiReader(strings.NewReader("a stream"))} {
		synctest.Test(t, func(t *testing.T) {
			m, began := startMachine(t, serveUpload), time.Now()
			m.client.dialer.sendProgress = func(net.Conn) int64 {
				m.off.Store(true)
				return int64(min(time.Since(began), time.Minute))
			}
			err := m.client.Upload(t.Context(), http.MethodPut, "/call", body)
			if took := time.Since(began); !errors.Is(err, ErrFrozen) || took != time.Minute+7*time.Second {
				t.Errorf("%T: got %v after %v, want a failure 7 s after the last acknowledgement", body, err, took)
			}
		})
	}
}

func TestProbesOfAHealthyNode(t *testing.T) {
	trickle := func(w http.ResponseWriter, _ *http.Request) {
		for range 60 {
			_, _ = io.WriteString(w, "data") // the client reports a failure
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Second)
		}
	}
	for name, test := range map[string]struct {
		serve        http.HandlerFunc
		pings, dials int64 // at most
	}{"an idle minute": {serveStream(time.Minute), 20, 2}, "a busy minute": {trickle, 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			m := startMachine(t, test.serve)
			err := download(t.Context(), m.client)
			if err != nil || m.pings.Load() > test.pings || m.dials.Load() > test.dials {
				t.Errorf("%s: got %v after %d pings and %d connections", name, err, m.pings.Load(), m.dials.Load())
			}
		})
	}
}

func TestResponseOutlastsAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		path  string
		pause time.Duration // before the first read
	}{"a paused reader": {"/call", time.Hour}, "a subscription": {schedulerPath, 0}} {
		synctest.Test(t, func(t *testing.T) {
			m := startMachine(t, serveStream(time.Second))
			body, err := m.client.Download(t.Context(), test.path)
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			m.off.Store(true)
			time.AfterFunc(time.Minute, func() { m.off.Store(false) })

			time.Sleep(test.pause)
			if got, err := io.ReadAll(body); string(got) != "data" || err != nil || m.dials.Load() > 1 {
				t.Errorf("%s: got %q and %v after %d connections", name, got, err, m.dials.Load())
			}
		})
	}
}

func TestCallToAStalledDaemonReportsThatItsMachineIsReachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startMachine(t, serveUpload)
		m.stalled.Store(true)
		err := m.client.Upload(t.Context(), http.MethodPut, "/call", strings.NewReader("data"))
		if got, ok := errors.AsType[*UnresponsiveError](err); !ok || !got.Reachable || got.Silence != 10*time.Second {
			t.Errorf("got %v", err)
		}
	})
}
