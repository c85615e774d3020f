package api_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/api"
	"muster/offers/mesos"
	"muster/offers/view"
)

// serving runs a server in virtual time.
func serving(t *testing.T, f func(t *testing.T, w *world, p *api.Pipes)) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t).populate(), api.NewPipes()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- api.Serve(ctx, p, w.handler, 100, nil, nil) }()
		f(t, w, p)
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}

// rawRequest writes a raw request and returns the response, or nil if the server closed the connection.
func rawRequest(t *testing.T, c net.Conn, raw string) *http.Response {
	t.Helper()
	go io.WriteString(c, raw) // the server may respond before it has read everything
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return nil
	}
	return resp
}

const health = "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"

func TestIncompleteHeaderTimesOut(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		c := p.Dial()
		began := time.Now()
		var dripping sync.WaitGroup
		defer dripping.Wait()
		defer c.Close()
		dripping.Go(func() {
			for _, err := io.WriteString(c, "GET / HTTP/1.1\r\nX: "); err == nil; _, err = io.WriteString(c, "x") {
				time.Sleep(time.Second)
			}
		})
		if _, err := io.Copy(io.Discard, c); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > api.HeaderTimeout+time.Second {
			t.Fatalf("the server closed the connection after %s, want it closed at the header timeout", took)
		}
	})
}

// TestIdleConnectionStaysOpen checks that the server does not close idle connections. Mesos's C++ library may leave a
// connection idle for days, and it resubscribes if the connection is closed.
func TestIdleConnectionStaysOpen(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		c := p.Dial()
		defer c.Close()
		for range 3 {
			synctest.Sleep(24 * time.Hour)
			const call = `{"type":"GET_HEALTH"}`
			resp := rawRequest(t, c, fmt.Sprintf("POST /api/v1 HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(call), call))
			if resp == nil || resp.StatusCode != 200 {
				t.Fatalf("got response %+v on a connection that was idle for a day, want status 200", resp)
			}
			if _, err := io.Copy(io.Discard, resp.Body); err != nil {
				t.Fatal(err)
			}
		}
		for range 200 { // twice the connection limit
			silent := p.Dial()
			defer silent.Close()
		}
		other := p.Dial()
		defer other.Close()
		if resp := rawRequest(t, other, health); resp == nil || resp.StatusCode != 200 {
			t.Error("a new client did not get status 200 while other connections were idle")
		}
	})
}

func TestRequestsThatAreTooLarge(t *testing.T) {
	deep := strings.Repeat(`{"accept":`, 200_000)
	for name, c := range map[string]struct {
		raw  string
		code int
	}{
		"a header bomb":              {"GET /health HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 2*api.MaxHeader) + "\r\n\r\n", 431},
		"many headers":               {"GET /health HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("X: y\r\n", 50_000) + "\r\n", 431},
		"an oversized declared body": {fmt.Sprintf("POST /api/v1 HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n", jsonType, api.MaxBody+1) + strings.Repeat(" ", api.MaxBody+1), 413},
		"an endless body": {"POST /api/v1 HTTP/1.1\r\nHost: x\r\n" + jsonType + "\r\nTransfer-Encoding: chunked\r\n\r\n" +
			strings.Repeat("100000\r\n"+strings.Repeat(" ", 1<<20)+"\r\n", 20), 413},
		"deep JSON":         {fmt.Sprintf("POST /api/v1 HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(deep), deep), 400},
		"a bad header":      {"GET /health HTTP/1.1\r\nHost: x\r\nX\x00: y\r\n\r\n", 400},
		"two lengths":       {"POST /api/v1 HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", 400},
		"not HTTP":          {"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", 400},
		"a negative length": {"POST /api/v1 HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", 400},
	} {
		t.Run(name, func(t *testing.T) {
			serving(t, func(t *testing.T, w *world, p *api.Pipes) {
				conn := p.Dial()
				resp := rawRequest(t, conn, c.raw)
				if resp == nil || resp.StatusCode != c.code {
					t.Fatalf("%+v, want %d", resp, c.code)
				}
				conn.Close()
				other := p.Dial()
				defer other.Close()
				if resp := rawRequest(t, other, health); resp == nil || resp.StatusCode != 200 {
					t.Fatal("the next client did not get status 200 after an oversized request")
				}
			})
		})
	}
}

func TestBodyThatIsCutShort(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		c := p.Dial()
		if _, err := io.WriteString(c, "POST /api/v1 HTTP/1.1\r\nHost: x\r\n"+jsonType+"\r\nContent-Length: 100\r\n\r\n{\"type\":"); err != nil {
			t.Fatal(err)
		}
		c.Close()
		c = p.Dial() // this client stays connected but never finishes its body
		defer c.Close()
		began := time.Now()
		resp := rawRequest(t, c, "POST /api/v1 HTTP/1.1\r\nHost: x\r\n"+jsonType+"\r\nContent-Length: 100\r\n\r\n{\"type\":")
		if resp == nil || resp.StatusCode != 400 || time.Since(began) > api.BodyTimeout+time.Second {
			t.Fatalf("got response %+v after %s for a truncated body, want status 400 within the body timeout",
				resp, time.Since(began))
		}
	})
}

// TestResponseMayOutlastBodyTimeout simulates a slow response that is streamed from a distant leader.
func TestResponseMayOutlastBodyTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			synctest.Sleep(api.BodyTimeout + time.Second)
			if r.Context().Err() != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		ctx, stop := context.WithCancel(t.Context())
		p, served := api.NewPipes(), make(chan error)
		go func() { served <- api.Serve(ctx, p, slow, 8, nil, nil) }()
		c := p.Dial()
		if resp := rawRequest(t, c, health); resp == nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%+v", resp)
		}
		stop()
		if err := errors.Join(c.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
}

func TestReaderThatDoesNotReadLosesItsConnection(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		w.views.Apply(view.TaskEvent(taskFact("F1", strings.Repeat("x", 1<<20), mesos.TaskState_TASK_RUNNING, 1), nil, false))
		c := p.Dial()
		defer c.Close()
		began := time.Now()
		if _, err := io.WriteString(c, "GET /state HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		other := p.Dial()
		defer other.Close()
		if resp := rawRequest(t, other, health); resp == nil {
			t.Fatal("a second client got no response while the first one was stalled")
		}
		synctest.Sleep(api.StreamWrite + time.Second)
		if _, err := io.ReadAll(c); err == nil && time.Since(began) < api.StreamWrite {
			t.Fatal("the server kept waiting for a stalled reader")
		}
		if _, err := c.Write([]byte("x")); err == nil {
			t.Fatal("the stalled client's connection is still open, want it closed")
		}
	})
}

func TestSlowEventReaderIsCutOff(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		w.lead()
		c := p.Dial()
		defer c.Close()
		resp := rawRequest(t, c, fmt.Sprintf("POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(subscribeJSON), subscribeJSON))
		if resp == nil || resp.StatusCode != 200 {
			t.Fatalf("%+v", resp)
		}
		synctest.Sleep(api.HeartbeatInterval + api.StreamWrite + time.Second) // the first heartbeat blocks because the client does not read
		if n := w.gateway.Counts().Sessions; n != 0 {
			t.Fatalf("%d sessions are still open, want 0", n)
		}
	})
}

func TestStreamOutlastsRequestTimeouts(t *testing.T) {
	serving(t, func(t *testing.T, w *world, p *api.Pipes) {
		w.lead()
		c := p.Dial()
		defer c.Close()
		resp := rawRequest(t, c, fmt.Sprintf("POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(subscribeJSON), subscribeJSON))
		beats := make(chan int, 1)
		go func() {
			b, _ := io.ReadAll(resp.Body) // returns when the server stops
			beats <- strings.Count(string(b), "HEARTBEAT")
		}()
		synctest.Sleep(time.Hour)
		if n := w.gateway.Counts().Sessions; n != 1 {
			t.Fatalf("got %d sessions after an hour, want 1", n)
		}
		c.Close()
		if n := <-beats; n < 239 {
			t.Fatalf("got %d heartbeats in an hour, want at least 239", n)
		}
	})
}

func TestServeEndsWithItsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t).lead(), api.NewPipes()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- api.Serve(ctx, p, w.handler, 100, nil, nil) }()
		c := p.Dial()
		defer c.Close()
		resp := rawRequest(t, c, fmt.Sprintf("POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(subscribeJSON), subscribeJSON))
		if resp == nil {
			t.Fatal("the stream was not opened")
		}
		go io.Copy(io.Discard, resp.Body)
		synctest.Wait()
		began := time.Now()
		cancel()
		if err := <-ended; err != nil || time.Since(began) > 2*api.DrainTimeout {
			t.Fatalf("%v after %s", err, time.Since(began))
		}
		reported := w.up.take()
		// The leader must be told that the server closed the stream. If the framework appeared to have disconnected,
		// the leader would kill its tasks.
		if last := reported[len(reported)-1].GetClosed(); !last.GetCutOff() {
			t.Errorf("the leader received %v at server shutdown, want a Closed message with CutOff set", last)
		}
	})
}

// TestPendingCallGets503AtShutdown checks that a pending call gets status 503 at shutdown. Clients try another node
// after a 503, but exit after a 500.
func TestPendingCallGets503AtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newWorld(t), api.NewPipes() // no leader, so the call waits
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- api.Serve(ctx, p, w.handler, 100, nil, nil) }()
		c := p.Dial()
		defer c.Close()
		answer := make(chan *http.Response, 1)
		go func() {
			answer <- rawRequest(t, c, fmt.Sprintf("POST /api/v1/scheduler HTTP/1.1\r\nHost: x\r\n%s\r\nContent-Length: %d\r\n\r\n%s", jsonType, len(subscribeJSON), subscribeJSON))
		}()
		synctest.Wait()
		cancel(errors.New("stopped by SIGTERM"))
		if resp := <-answer; resp == nil || resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("answered %+v, want 503", resp)
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}
