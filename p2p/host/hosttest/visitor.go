package hosttest

import (
	"crypto/ed25519"
	"crypto/rand"
	"io"
	"testing"
	"time"

	libp2p "github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"muster/p2p/host"
	"muster/p2p/identity"
)

// Timeout is the timeout for a test condition. It is long enough for a heavily loaded machine.
const Timeout = 30 * time.Second

// Client is a plain libp2p host that belongs to no cluster and is connected to the host under test.
type Client struct {
	libp2p.Host
	Peer        identity.PeerID
	Key         ed25519.PrivateKey
	Certificate []byte // set by Authenticate
	Role        string // the node role that Authenticate puts into the certificate

	t  testing.TB
	to *host.Host
}

// Connect creates a visitor and connects it to a host.
func Connect(t testing.TB, to *host.Host) *Client {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	h, err := host.NewLibp2p(host.Libp2pConfig{Key: key, Transports: host.Transports{TCP: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	v := &Client{Host: h, Peer: identity.PeerOf(h.ID()), Key: key, t: t, to: to}
	v.Reconnect()
	return v
}

// Reconnect reconnects the visitor.
func (v *Client) Reconnect() {
	v.t.Helper()
	l := v.to.Libp2p()
	if err := v.Connect(v.t.Context(), peer.AddrInfo{ID: l.ID(), Addrs: l.Addrs()}); err != nil {
		v.t.Fatal(err)
	}
}

// Disconnect closes the visitor's connections.
func (v *Client) Disconnect() { _ = v.Network().ClosePeer(v.to.Libp2p().ID()) }

// TryOpen opens a stream, and returns an error instead of failing the test.
func (v *Client) TryOpen(p protocol.ID) (network.Stream, error) {
	return v.NewStream(v.t.Context(), v.to.Libp2p().ID(), p)
}

// Open opens a stream that is reset when the test finishes.
func (v *Client) Open(p protocol.ID) network.Stream {
	v.t.Helper()
	s, err := v.TryOpen(p)
	if err != nil {
		v.t.Fatal(err)
	}
	_ = s.SetDeadline(time.Now().Add(Timeout))
	v.t.Cleanup(func() { _ = s.Reset() })
	return s
}

// OpenAsMember opens a stream as a member and waits until the host has accepted it.
func (v *Client) OpenAsMember(name string) network.Stream {
	v.t.Helper()
	s := v.Open(v.to.Protocol(name))
	if err := host.ReadStreamStatus(s); err != nil {
		v.t.Fatalf("%s: %v", name, err)
	}
	return s
}

// SendHello sends a Hello and returns the response.
func (v *Client) SendHello(h host.Hello) host.Hello {
	v.t.Helper()
	s := v.Open(host.HelloProtocol)
	var answer host.Hello
	v.exchange(s, h, &answer)
	_ = s.Close() // skip the handshake's third message
	return answer
}

// Authenticate completes a handshake as a member of the cluster that f describes.
func (v *Client) Authenticate(f *identity.InitResult) {
	v.t.Helper()
	var err error
	if v.Certificate, err = identity.SignCertificate(f.CACertificate, f.CAKey, v.Peer, "visitor", v.Role, 0); err != nil {
		v.t.Fatal(err)
	}
	s := v.Open(host.HelloProtocol)
	var answer host.Hello
	v.exchange(s, host.Hello{Cluster: f.ClusterID, Certificate: v.Certificate}, &answer)
	if answer.Refusal != nil {
		v.t.Fatalf("refused: %+v", answer.Refusal)
	}
	if err := host.WriteFrame(s, host.MaxHello, host.Hello{}); err != nil {
		v.t.Fatal(err)
	}
	Eventually(v.t, "the handshake to complete", func() bool { return v.to.HandshakeDone(v.ID()) })
}

func (v *Client) exchange(s io.ReadWriter, h host.Hello, answer *host.Hello) {
	v.t.Helper()
	err := host.WriteFrame(s, host.MaxHello, h)
	if err == nil {
		err = host.ReadFrame(s, host.MaxHello, answer)
	}
	if err != nil {
		v.t.Fatal(err)
	}
}

// Eventually polls ok until it returns true, and fails the test after Timeout.
func Eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(Timeout); !ok(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for: %s", what)
		}
		time.Sleep(time.Millisecond) // polling interval
	}
}
