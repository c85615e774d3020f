package turns

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/sys/unix"
)

// slowLink is a connection that carries 32 KB per second.
type slowLink struct {
	net.Conn
	open context.Context
	cut  func()
}

func (l slowLink) Write(b []byte) (int, error) {
	select {
	case <-time.After(time.Duration(len(b)) * time.Second / (32 << 10)):
	case <-l.open.Done():
	}
	return l.Conn.Write(b)
}

func (l slowLink) Close() error {
	defer l.cut()
	return l.Conn.Close()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// overSlowLink runs a test over a slowLink in virtual time. open returns both ends of a new stream.
func overSlowLink(t *testing.T, test func(t *testing.T, near network.MuxedConn, open func() (here, there network.MuxedStream))) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		open, cut := context.WithCancel(t.Context())
		near, far := must(Muxer{}.NewConn(slowLink{a, open, cut}, false, nil)), must(Muxer{}.NewConn(b, true, nil))
		test(t, near, func() (_, _ network.MuxedStream) { return must(near.OpenStream(t.Context())), must(far.AcceptStream()) })
		_, _ = near.Close(), far.Close()
	})
}

func TestSmallMessageOvertakesLargeTransfer(t *testing.T) {
	for name, size := range map[string]int{"in one write": 1 << 20, "in many": 100} {
		t.Run(name, func(t *testing.T) {
			overSlowLink(t, func(t *testing.T, _ network.MuxedConn, open func() (_, _ network.MuxedStream)) {
				large := make([]byte, 1<<20)
				_, _ = rand.Read(large)
				from, to := open()
				pulse, received := open()
				arrived := make(chan []byte)
				go func() { arrived <- must(io.ReadAll(to)) }()
				go func() {
					for rest := large; len(rest) > 0; {
						rest = rest[must(from.Write(rest[:min(size, len(rest))])):]
					}
					_ = from.Close()
				}()
				for range 10 {
					time.Sleep(time.Second)
					sent := time.Now()
					must(pulse.Write([]byte{1}))
					must(received.Read(make([]byte, 1)))
					if took := time.Since(sent); took > 300*time.Millisecond {
						t.Errorf("a heartbeat took %v, want at most 300ms", took)
					}
				}
				if !bytes.Equal(<-arrived, large) {
					t.Error("the large message was corrupted in transit")
				}
			})
		})
	}
}

func TestBlockedWriteIsInterrupted(t *testing.T) {
	for name, end := range map[string]func(network.MuxedConn, network.MuxedStream) error{
		"by a deadline": func(_ network.MuxedConn, s network.MuxedStream) error {
			return s.SetWriteDeadline(time.Now().Add(time.Millisecond))
		},
		"by an expired deadline": func(_ network.MuxedConn, s network.MuxedStream) error { return s.SetDeadline(time.Unix(1, 0)) },
		"by a reset":             func(_ network.MuxedConn, s network.MuxedStream) error { return s.Reset() },
		"with its stream":        func(_ network.MuxedConn, s network.MuxedStream) error { return s.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			overSlowLink(t, func(t *testing.T, near network.MuxedConn, open func() (_, _ network.MuxedStream)) {
				s, _ := open()
				failed := make(chan error, 1)
				go func() {
					_, err := s.Write(make([]byte, 1<<20))
					failed <- err
				}()
				time.Sleep(10 * time.Millisecond)
				if err := end(near, s); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * time.Millisecond) // much less than the 250 ms that one 8 KB write takes
				if len(failed) == 0 || <-failed == nil {
					t.Error("expected the blocked write to be interrupted with an error, but it was not")
				}
			})
		})
	}
}

func TestWriteFailsWhenConnectionCloses(t *testing.T) {
	overSlowLink(t, func(t *testing.T, near network.MuxedConn, open func() (_, _ network.MuxedStream)) {
		s, _ := open()
		time.AfterFunc(time.Second, func() { _ = near.Close() })
		if n, err := s.Write(make([]byte, 1<<20)); err == nil || n > 64<<10 {
			t.Errorf("Write() = %d, %v; want an error after at most 64 KB", n, err)
		}
	})
}

// The peer reads nothing until the sender's socket buffer is full.
func TestSocketLimitsUnsentData(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	plain := must(net.Dial("tcp", l.Addr().String()))
	peer, c := must(l.Accept()), shortQueue(plain)
	defer peer.Close()
	defer c.Close()
	var sent []byte
	for err := error(nil); !errors.Is(err, os.ErrDeadlineExceeded); {
		piece := make([]byte, shortTurn)
		_, _ = rand.Read(piece)
		n := 0
		if err = c.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)); err == nil {
			n, err = c.Write(piece)
		}
		if sent = append(sent, piece[:n]...); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
	}
	unsent := 0
	if err := c.(socket).raw.Control(func(fd uintptr) { unsent = must(unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD)) }); err != nil || unsent > 2*shortTurn {
		t.Errorf("the socket holds %d unsent bytes (error %v), want at most %d", unsent, err, 2*shortTurn)
	}
	_ = c.Close()
	if got := must(io.ReadAll(peer)); !bytes.Equal(got, sent) {
		t.Errorf("the received data (%d bytes) differs from the sent data (%d bytes)", len(got), len(sent))
	}
}
