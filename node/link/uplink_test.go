package link

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/protocol"
)

func TestUplinkCarriesBothWaysInOrder(t *testing.T) {
	for _, where := range []string{self, "other"} {
		t.Run(where, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				p := w.local
				if where != self {
					p = &port{}
					w.peers[where] = p
				}
				p.term = 3
				w.compass.point(where, 3)
				w.wantLink(1)
				var sent []string
				for i := range 3000 {
					text := fmt.Sprint("m", i)
					sent = append(sent, text)
					if err := w.uplink.Send(upward(text)); err != nil {
						t.Fatal(err)
					}
					if err := p.down().Send(downward(text)); err != nil {
						t.Fatal(err)
					}
				}
				synctest.Wait()
				_, atMaster, _ := p.state()
				wantStrings(t, atMaster, sent...)
				_, _, atUser := w.user.state()
				wantStrings(t, atUser, sent...)
			})
		})
	}
}

func TestIdleLinkStaysUp(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.peers["a"] = &port{term: 1}
		w.compass.point("a", 1)
		w.wantLink(1)
		synctest.Sleep(10 * writeTimeout)
		w.wantLink(1)
	})
}

func TestUplinkFollowsLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		a, b := &port{term: 1}, &port{term: 2}
		w.peers["a"], w.peers["b"] = a, b
		synctest.Sleep(time.Minute)
		w.wantNone()
		w.compass.point("a", 1)
		w.wantLink(1)
		w.compass.point("b", 2)
		synctest.Sleep(time.Second)
		w.wantLink(2)
		if _, _, closed := a.state(); len(closed) != 1 {
			t.Fatalf("the deposed leader's end of the link was closed %d times, want 1", len(closed))
		}
		w.local.term = 3
		w.compass.point(self, 3)
		synctest.Sleep(time.Second)
		w.wantLink(3)
		w.compass.point("b", 2) // a stale announcement
		synctest.Sleep(time.Second)
		w.wantLink(3)
	})
}

func TestSameLeaderInANewTermIsANewLink(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		a := &port{term: 1}
		w.peers["a"] = a
		w.compass.point("a", 1)
		w.wantLink(1)
		a.mu.Lock()
		a.term = 4
		a.mu.Unlock()
		w.compass.point("a", 4)
		synctest.Sleep(time.Second)
		w.wantLink(2)
	})
}

func TestLeaderThatIsAheadOfTheDirectoryKeepsItsLink(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.peers["a"] = &port{term: 7}
		w.compass.point("a", 5)
		w.wantLink(1)
		w.compass.point("a", 7)
		synctest.Sleep(time.Second)
		w.wantLink(1)
		if w.user.terms[0] != 7 {
			t.Fatalf("the client received term %d, want 7", w.user.terms[0])
		}
	})
}

func TestImplausibleTermIsRejected(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.peers["a"] = &port{term: 5 + maxAhead + 1}
		w.compass.point("a", 5)
		synctest.Sleep(time.Second)
		if len(w.user.terms) > 0 {
			t.Fatalf("the client was connected with terms %d, want no connection to a leader with an implausible term",
				w.user.terms)
		}
	})
}

func TestLeaderOfAnOlderTermIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.peers["a"] = &port{term: 4}
		w.compass.point("a", 5)
		synctest.Sleep(5 * time.Second)
		w.wantNone()
	})
}

func TestUplinkRetriesUntilLeaderIsReady(t *testing.T) {
	for _, where := range []string{self, "a"} {
		t.Run(where, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				w.peers["a"] = &port{}
				w.compass.point(where, 5)
				synctest.Sleep(5 * time.Second)
				w.wantNone()
				for _, p := range []*port{w.local, w.peers["a"]} {
					p.mu.Lock()
					p.term = 5
					p.mu.Unlock()
				}
				synctest.Sleep(3 * backoffLast)
				w.wantLink(1)
			})
		})
	}
}

// TestBackoffResetsForNewLeader checks that the backoff is reset for a new leader, regardless of how long the previous
// one was unreachable.
func TestBackoffResetsForNewLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.compass.point("gone", 1)
		synctest.Sleep(time.Minute)
		w.compass.point(self, 2)
		synctest.Sleep(backoffFirst / 2)
		w.local.mu.Lock()
		w.local.term = 2
		w.local.mu.Unlock()
		synctest.Sleep(2 * backoffFirst)
		w.wantLink(1)
	})
}

func TestFrozenLeaderIsLeftWhenAnotherLeads(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.frozen["a"] = true
		w.peers["b"] = &port{term: 2}
		w.compass.point("a", 1)
		synctest.Sleep(time.Second) // the handshake is in progress
		w.compass.point("b", 2)
		synctest.Sleep(100 * time.Millisecond)
		w.wantLink(1)
	})
}

func TestLeaderThatFreezesIsNoticed(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		here, there := net.Pipe()
		w.uplink.dial = func(context.Context, string, string) (Stream, error) { return here, nil }
		w.compass.point("a", 1)
		f := newFrames(there)
		if _, err := f.readHello(); err != nil {
			t.Fatal(err)
		}
		one := uint64(1)
		if err := f.write(&protocol.Hello{Term: &one}, true); err != nil {
			t.Fatal(err)
		}
		w.wantLink(1)
		// The peer stops reading, so a write blocks until its timeout closes the link.
		if err := w.uplink.Send(upward("x")); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(writeTimeout - time.Second)
		w.wantLink(1)
		synctest.Sleep(2 * time.Second)
		w.wantNone()
		there.Close()
	})
}

func TestLeaderChangeInterruptsBlockedWrite(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		here, there := net.Pipe()
		defer there.Close()
		w.peers["b"] = &port{term: 2}
		through := w.uplink.dial
		w.uplink.dial = func(ctx context.Context, peer, protocol string) (Stream, error) {
			if peer == "a" {
				return here, nil
			}
			return through(ctx, peer, protocol)
		}
		w.compass.point("a", 1)
		f := newFrames(there)
		one := uint64(1)
		_, err := f.readHello()
		if err := errors.Join(err, f.writeHello(one)); err != nil {
			t.Fatal(err)
		}
		w.wantLink(1)
		if err := w.uplink.Send(upward("x")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the write blocks
		w.compass.point("b", 2)
		synctest.Sleep(100 * time.Millisecond)
		w.wantLink(2)
	})
}

func TestSlowLeaderClosesLink(t *testing.T) {
	for _, where := range []string{self, "a"} {
		t.Run(where, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				p := &port{term: 1, blocked: make(chan struct{})}
				w.local, w.peers["a"] = p, p
				w.uplink.local = p
				w.compass.point(where, 1)
				w.wantLink(1)
				var err error
				big := strings.Repeat("x", 8<<10) // more than the intermediate buffers can hold
				for n := 0; err == nil && n < 2*queueSize; n++ {
					err = w.uplink.Send(upward(big))
				}
				if !errors.Is(err, ErrSlowPeer) {
					t.Fatalf("Send to a leader that does not read: got %v, want ErrSlow", err)
				}
				if err := w.uplink.Send(upward("x")); err == nil {
					t.Fatal("Send() on a closed link succeeded, want an error")
				}
				close(p.blocked)
				synctest.Sleep(time.Second)
				w.wantLink(2)
			})
		})
	}
}

func TestSlowAgentLosesItsLink(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		p := &port{term: 1}
		here, there := net.Pipe()
		served := make(chan error, 1)
		go func() { served <- Serve(w.ctx, there, "slow", Acceptor[up, down](p)) }()
		f := newFrames(here)
		one := uint64(1)
		var hello protocol.Hello
		err := f.write(&protocol.Hello{Term: &one}, true)
		if _, rerr := f.read(&hello); err != nil || rerr != nil {
			t.Fatal(err, rerr)
		}
		for n := 0; err == nil && n < 2*queueSize; n++ {
			err = p.down().Send(downward(strings.Repeat("x", 8<<10)))
		}
		if !errors.Is(err, ErrSlowPeer) {
			t.Fatalf("Send to an agent that does not read: got %v, want ErrSlow", err)
		}
		if err := <-served; !errors.Is(err, ErrSlowPeer) {
			t.Fatalf("Serve returned %v, want ErrSlow", err)
		}
		if _, _, closed := p.state(); len(closed) != 1 || !errors.Is(closed[0], ErrSlowPeer) {
			t.Fatalf("the port was closed with %v, want ErrSlow", closed)
		}
		here.Close()
	})
}

func TestLeaderCloseDeliversQueuedMessages(t *testing.T) {
	for _, where := range []string{self, "a"} {
		t.Run(where, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				p := &port{term: 1}
				w.peers["a"], w.uplink.local = p, p
				w.compass.point(where, 1)
				w.wantLink(1)
				d := p.down()
				for _, text := range []string{"one", "two", "refused"} {
					if err := d.Send(downward(text)); err != nil {
						t.Fatal(err)
					}
				}
				d.Close(errors.New("gone"))
				if err := d.Send(downward("late")); !errors.Is(err, ErrClosed) {
					t.Fatalf("Send after Close: got %v, want ErrClosed", err)
				}
				synctest.Sleep(time.Second)
				w.wantLink(2)
				_, _, got := w.user.state()
				wantStrings(t, got, "one", "two", "refused")
			})
		})
	}
}

func TestReceiveErrorClosesLink(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		p := &port{term: 1}
		w.peers["a"] = p
		w.compass.point("a", 1)
		w.wantLink(1)
		w.user.fail = errors.New("older term")
		if err := p.down().Send(downward("x")); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(time.Second)
		if _, _, closed := p.state(); len(closed) != 1 {
			t.Fatalf("the leader's end of the link was closed %d times, want 1", len(closed))
		}
	})
}

func TestServeTimesOutWithoutHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		p := &port{term: 1}
		began := time.Now()
		if err := Serve(t.Context(), there, "mute", Acceptor[up, down](p)); err == nil {
			t.Fatal("Serve() succeeded for a client that sent no hello, want an error")
		}
		if took := time.Since(began); took > helloTimeout {
			t.Fatalf("Serve() timed out after %s, want at most %s", took, helloTimeout)
		}
		if opened, _, _ := p.state(); opened != 0 {
			t.Fatal("Serve() opened the port for a client that sent no hello, want it left unopened")
		}
	})
}

func TestServeEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		here, there := net.Pipe()
		defer here.Close()
		p := &port{term: 1}
		served := make(chan error, 1)
		go func() { served <- Serve(ctx, there, "a", Acceptor[up, down](p)) }()
		f := newFrames(here)
		if err := f.write(&protocol.Hello{}, true); err == nil {
			_, err = f.read(&protocol.Hello{})
			if err != nil {
				t.Fatal(err)
			}
		}
		stop := errors.New("the node stops")
		cancel(stop)
		if err := <-served; !errors.Is(err, stop) {
			t.Fatalf("Serve returned %v, want ErrSlow", err)
		}
	})
}

// bytesStream is a stream that delivers arbitrary bytes.
type bytesStream struct{ *bytes.Reader }

func (bytesStream) Write(p []byte) (int, error)      { return len(p), nil }
func (bytesStream) Close() error                     { return nil }
func (bytesStream) SetDeadline(time.Time) error      { return nil }
func (bytesStream) SetReadDeadline(time.Time) error  { return nil }
func (bytesStream) SetWriteDeadline(time.Time) error { return nil }

func TestFrameLengthIsNotTrusted(t *testing.T) {
	huge := binary.AppendUvarint(nil, maxFrame+1)
	if _, err := newFrames(bytesStream{bytes.NewReader(huge)}).read(&protocol.Hello{}); !errors.Is(err, errLarge) {
		t.Fatalf("frame larger than maxFrame: got %v, want errLarge", err)
	}
	short := append(binary.AppendUvarint(nil, maxFrame), 1, 2, 3)
	f := newFrames(bytesStream{bytes.NewReader(short)})
	if _, err := f.read(&protocol.Hello{}); err == nil {
		t.Fatal("reading a truncated frame succeeded, want an error")
	}
	if cap(f.buf) > 1<<20 {
		t.Fatalf("allocated %d bytes for a frame with 3 bytes of data, want at most 1 MiB", cap(f.buf))
	}
}

func FuzzFrames(f *testing.F) {
	f.Add([]byte{0})
	f.Add([]byte{3, 8, 1, 0})
	f.Add(deflate(make([]byte, minDeflateSize)))
	f.Add(binary.AppendUvarint(nil, 1<<62))
	f.Fuzz(func(t *testing.T, b []byte) {
		fr := newFrames(bytesStream{bytes.NewReader(b)})
		for {
			if _, err := fr.read(&protocol.MasterToAgent{}); err != nil {
				return
			}
		}
	})
}

// TestConnectionsToNewLeaderAreStaggered checks that a few nodes connect immediately, and many nodes over several
// seconds.
func TestConnectionsToNewLeaderAreStaggered(t *testing.T) {
	for _, c := range []struct {
		followers   int
		first, last time.Duration // bounds on when the last of 200 nodes dials
	}{
		{followers: 50}, {followers: connectBurst}, {followers: 10_000, first: 4 * time.Second, last: 5 * time.Second},
	} {
		t.Run(fmt.Sprint(c.followers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				way := newCompass()
				way.size = c.followers
				way.point("leader", 1)
				began, dialled := time.Now(), make(chan time.Duration, 200)
				var all sync.WaitGroup
				for range cap(dialled) {
					var first sync.Once
					u := NewUplink[up, down]("me", "agent/1", way, func(ctx context.Context, _, _ string) (Stream, error) {
						first.Do(func() { dialled <- time.Since(began) })
						<-ctx.Done()
						return nil, ctx.Err()
					}, nil, nil)
					all.Go(func() { _ = u.Run(ctx, &user{}) })
				}
				var last time.Duration
				for range cap(dialled) {
					last = max(last, <-dialled)
				}
				if last < c.first || last > c.last {
					t.Errorf("with %d followers, the last dial to the leader came after %s, want between %s and %s",
						c.followers, last, c.first, c.last)
				}
				cancel()
				all.Wait()
			})
		})
	}
}

// narrow is a stream with a bandwidth of 64 KB per second.
type narrow struct{ net.Conn }

func (s narrow) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		piece := b[n:min(len(b), n+64<<10)]
		time.Sleep(time.Duration(len(piece)) * time.Second / (64 << 10)) // in virtual time
		var m int
		m, err = s.Conn.Write(piece)
		n += m
	}
	return n, err
}

// TestLargeMessageOnSlowLinkDoesNotTimeOut simulates an agent's registration from a site with a slow network.
func TestLargeMessageOnSlowLinkDoesNotTimeOut(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		dial := w.uplink.dial
		w.uplink.dial = func(ctx context.Context, peer, protocol string) (Stream, error) {
			s, err := dial(ctx, peer, protocol)
			if err != nil {
				return nil, err
			}
			return narrow{s.(net.Conn)}, nil
		}
		p := &port{term: 1}
		w.peers["a"] = p
		w.compass.point("a", 1)
		synctest.Sleep(2 * time.Second)
		w.wantLink(1)
		large := strings.Repeat("x", 2<<20)
		if err := w.uplink.Send(upward(large)); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(time.Minute)
		w.wantLink(1)
		if _, got, _ := p.state(); len(got) != 1 || got[0] != large {
			t.Fatalf("received %d messages, want only the large one", len(got))
		}
	})
}
