package host

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/multiformats/go-multistream"
)

// TestBusyPeerIsSlowAndGetsNoQUICHandshake checks that an overloaded peer is reported as slow and is not dialed again
// over QUIC. The fake peer negotiates Noise and then closes the connection, as a member does when its handshake queue
// is full.
func TestBusyPeerIsSlowAndGetsNoQUICHandshake(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			mux := multistream.NewMultistreamMuxer[string]()
			mux.AddHandler("/noise", func(string, io.ReadWriteCloser) error { return nil })
			_, _, err = mux.Negotiate(c)
			if err == nil {
				_, err = c.Read(make([]byte, 1)) // the dialer has begun its handshake
			}
			err = errors.Join(err, c.Close())
		}
		served <- err
	}()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	both := Transports{TCP: true, QUIC: true}
	h, err := NewLibp2p(Libp2pConfig{Key: key, Transports: both})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	// Nothing listens on the UDP port, so an unwanted QUIC dial would show up as a timeout.
	_, err = DiscoverPeerID(t.Context(), h, l.Addr().String(), both)
	if !errors.Is(err, ErrHandshakePending) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want %v", err, ErrHandshakePending)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}
