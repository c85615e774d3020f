package host_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	"go.uber.org/goleak"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// journal is a log buffer in which a test can count messages.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *journal) count(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), text)
}

// member is a listening host that is the only member of its cluster.
type member struct {
	*host.Host
	identity  *identity.Identity
	directory *directory.Directory
	founding  *identity.InitResult
	log       journal
}

func listening(t *testing.T) *member { return listeningOn(t, host.Transports{TCP: true}) }

func listeningOn(t *testing.T, transports host.Transports) *member {
	t.Helper()
	dir := t.TempDir()
	f, err := identity.Init(dir, identity.InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	at, err := host.Multiaddrs([]string{"127.0.0.1:0"}, transports)
	if err != nil {
		t.Fatal(err)
	}
	m := &member{identity: id, directory: directory.New(id.Peer, time.Hour), founding: f}
	m.Host = host.New(host.Config{
		Identity: id, Directory: m.directory, Listen: at, Transports: transports, NegotiationTimeout: 2 * time.Second,
		StartTime: time.Now(),
		Notify:    func(host.Event) {}, Log: slog.New(slog.NewTextHandler(&m.log, nil)),
	})
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { cancel(); m.Close() })
	m.HandleUnauthenticated("admit", func(_ context.Context, s network.Stream) { _, _ = io.Copy(io.Discard, s); _ = s.Reset() })
	if err := errors.Join(m.Start(ctx), m.Listen()); err != nil {
		t.Fatal(err)
	}
	m.SetReady()
	return m
}

func refusal(h host.Hello) (code, text string) {
	if h.Refusal == nil {
		return "", ""
	}
	return h.Refusal.Code, h.Refusal.Text
}

func hello(cluster string, certificate []byte) host.Hello {
	return host.Hello{Cluster: cluster, Certificate: certificate}
}

func TestUnauthenticatedPeerReachesNoHandler(t *testing.T) {
	m := listening(t)
	reached := make(chan struct{}, 16)
	m.Handle("echo", func(_ context.Context, s host.Stream) { reached <- struct{}{}; _ = s.Close() })
	v := hosttest.Connect(t, m.Host)
	s := v.Open(m.Protocol("echo"))
	var no *host.RefusedError
	if err := host.ReadStreamStatus(s); !errors.As(err, &no) {
		t.Errorf("ReadWelcome() as a non-member returned %v, want a rejection", err)
	}
	if rest, _ := io.ReadAll(s); len(rest) > 0 {
		t.Errorf("a rejected non-member read %q from the stream, want no data", rest)
	}
	if len(reached) > 0 {
		t.Error("a stream from a non-member reached a protocol handler, want it rejected")
	}
	if code, text := refusal(v.SendHello(hello(m.founding.ClusterID, nil))); code != "not-member" {
		t.Errorf("hello without a certificate: got %s %q, want not-member", code, text)
	}
}

func TestHandshakeRejectsInvalidCertificates(t *testing.T) {
	m := listening(t)
	f, v := m.founding, hosttest.Connect(t, m.Host)
	other, err := identity.Init(t.TempDir(), identity.InitConfig{Name: "other"})
	if err != nil {
		t.Fatal(err)
	}
	issue := func(by *identity.InitResult, p identity.PeerID, validity time.Duration) []byte {
		raw, err := identity.SignCertificate(by.CACertificate, by.CAKey, p, "v", "", validity)
		if err != nil {
			t.Fatal(err)
		}
		return raw
	}
	for name, c := range map[string][]byte{
		"expired": issue(f, v.Peer, -time.Minute), "of another cluster": issue(other, v.Peer, 0), "of another peer": issue(f, other.Peer, 0),
		"the member's own": m.identity.Credential(), "garbage": []byte("{"),
	} {
		if code, text := refusal(v.SendHello(hello(f.ClusterID, c))); code != "not-member" {
			t.Errorf("a handshake with certificate %q returned %s %q, want a not-member rejection", name, code, text)
		}
	}
	if answer := v.SendHello(hello(f.ClusterID, issue(f, v.Peer, 0))); answer.Refusal != nil {
		t.Errorf("a valid certificate was rejected: %+v", answer.Refusal)
	}
}

// A completed handshake must be forgotten even if its connection closed before the handshake was recorded. Otherwise
// the peer would count as connected forever and never be redialed.
func TestHandshakeIsDroppedWhenConnectionCloses(t *testing.T) {
	m := listening(t)
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	conn := m.Libp2p().Network().ConnsToPeer(v.ID())[0]
	_ = v.Close()
	hosttest.Eventually(t, "the peer has disconnected", func() bool { return m.HandshakeOn(v.ID()) == "" })
	if !m.CompleteHandshake(conn) {
		t.Fatal("CompleteHandshake() = false, want true")
	}
	if m.HandshakeOn(v.ID()) != "" || m.directory.Len() > 0 {
		t.Error("a disconnected peer still has a handshake or a directory entry, want neither")
	}
}

// Two nodes that dial each other simultaneously have two connections, only one of which carries the handshake.
func TestPeerIsDisconnectedWhenLastConnectionCloses(t *testing.T) {
	m := listening(t)
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	hosttest.Eventually(t, "the peer is connected", func() bool { return m.directory.Len() == 1 })
	m.DropHandshake(v.ID())
	_ = v.Close()
	hosttest.Eventually(t, "the peer has disconnected", func() bool { return m.directory.Len() == 0 })
}

// Data that the dialer writes before the stream is accepted must be delivered afterwards. If the stream is rejected,
// the dialer's Read must return the error.
func TestDialEarlyWritesBeforeStreamIsAccepted(t *testing.T) {
	m := listening(t)
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	spoken := make(chan struct{})
	v.SetStreamHandler(m.Protocol("echo"), func(s network.Stream) {
		<-spoken
		_, _ = s.Write([]byte{host.Accepted})
		_, _ = io.Copy(s, s)
		_ = s.Close()
	})
	v.SetStreamHandler(m.Protocol("refused"), func(s network.Stream) {
		_, _ = s.Write([]byte{host.Accepted + 1})
		_ = host.WriteFrame(s, 1<<10, host.RefusalOf(host.ErrRemoved))
		_ = s.Close()
	})
	for name, say := range map[string]func(host.Stream) error{
		"echo": func(s host.Stream) error {
			_, err := s.Write([]byte("hello"))
			close(spoken)
			got := make([]byte, 5)
			if _, rerr := io.ReadFull(s, got); string(got) != "hello" || rerr != nil {
				t.Errorf("read %q, %v, want hello", got, rerr)
			}
			return err
		},
		"refused": func(s host.Stream) error {
			_, err := s.Write([]byte("hello"))
			if _, rerr := s.Read(make([]byte, 1)); !errors.Is(rerr, host.ErrRemoved) {
				t.Errorf("Read() on a rejected stream returned %v, want ErrRemoved", rerr)
			}
			return err
		},
	} {
		s, err := m.DialEarly(t.Context(), v.Peer, name)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.SetDeadline(time.Now().Add(hosttest.Timeout)), say(s), s.CloseWrite()); err != nil {
			t.Error(err)
		}
		_ = s.Reset()
	}
}

// A peer that was recently connected over TCP must not be dialed over QUIC, because QUIC does not detect the exit of
// the peer's process promptly.
func TestRecentTCPPeerIsNotDialedOverQUIC(t *testing.T) {
	m := listening(t)
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	gate := host.Gate{TCPOnly: m.ByTCP}
	tcp, quic := ma.StringCast("/ip4/198.18.0.1/tcp/5055"), ma.StringCast("/ip4/198.18.0.1/udp/5055/quic-v1")
	if !gate.InterceptAddrDial(v.ID(), quic) {
		t.Error("QUIC dial to a peer that was never connected is blocked, want it allowed")
	}
	_ = v.Close()
	hosttest.Eventually(t, "the peer is dialled only over TCP",
		func() bool { return !gate.InterceptAddrDial(v.ID(), quic) })
	if !gate.InterceptAddrDial(v.ID(), tcp) {
		t.Error("TCP dial to the peer is blocked, want it allowed")
	}
}

// resident returns the live heap and stack memory in bytes.
func resident() int64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc + s.StackInuse)
}

// An unauthenticated peer opens many streams and leaves them idle, on both public and member-only protocols.
func TestUnauthenticatedStreamsAreLimited(t *testing.T) {
	m := listening(t)
	m.Handle("members", func(_ context.Context, s host.Stream) { _ = s.Close() })
	v := hosttest.Connect(t, m.Host)
	before := resident()
	const each = 1000
	for _, p := range []protocol.ID{host.HelloProtocol, m.Protocol("admit"), m.Protocol("members")} {
		for range each {
			s, err := v.TryOpen(p)
			if err != nil {
				continue // rejected by the limit
			}
			_, _ = s.Write([]byte{0, 0, 0x3f, 0xff, '{'}) // an incomplete frame
		}
	}
	all, _, _ := m.Waiting().Count()
	if all > host.MaxWaitingEach {
		t.Errorf("served %d unauthenticated streams from one address, want at most %d", all, host.MaxWaitingEach)
	}
	grown := resident() - before
	t.Logf("opened %d unauthenticated streams; the host served %d and its memory grew by %d KB", 3*each, all, grown>>10)
	if grown > 32<<20 {
		t.Errorf("memory grew by %d MB, want at most 32", grown>>20)
	}
	v.Disconnect()
	hosttest.Eventually(t, "their resources are released",
		func() bool { all, _, _ := m.Waiting().Count(); return all == 0 })
}

// A rejected peer that keeps retrying must not fill the log.
func TestRefusalsAreLoggedOnce(t *testing.T) {
	m := listening(t)
	m.Handle("members", func(_ context.Context, s host.Stream) { _ = s.Close() })
	v := hosttest.Connect(t, m.Host)
	for range 50 {
		v.SendHello(hello(m.founding.ClusterID, []byte("{}")))
		s := v.Open(m.Protocol("members"))
		_ = host.ReadStreamStatus(s)
		_ = s.Reset()
	}
	hosttest.Eventually(t, "it is logged", func() bool { return m.log.count("peer refused") > 0 })
	if n := m.log.count("level=WARN"); n != 1 {
		t.Errorf("logged %d warnings about the rejected peer, want 1:\n%s", n, m.log.text.String())
	}
}

// An attacker at one address uses up that address's stream quota, with many peer IDs. A known member must still be able
// to reconnect, and a node at another address must still be able to join.
func TestOneAddressCannotLockOutOtherPeers(t *testing.T) {
	m := listening(t)
	back := hosttest.Connect(t, m.Host)
	back.Authenticate(m.founding)
	back.Disconnect()
	hosttest.Eventually(t, "the peer is gone, and its handshake has released its slot", func() bool {
		used, _, _ := m.Waiting().Count()
		return used == 0 && !m.HandshakeDone(back.ID())
	})
	const address = "127.0.0.1" // every peer in this test has this address
	for _, l := range []*host.ConcurrencyLimiter{m.Waiting(), m.Joining()} {
		taken := 0
		for l.TryAcquire(address) {
			taken++
		}
		if _, each, all := l.Count(); taken != each || !l.TryAcquire("10.0.0.1") {
			t.Errorf("one address took %d of %d slots, want it limited to %d so that other addresses can enter",
				taken, all, each)
		}
		_, _, all := l.Count()
		// Next, fill the total quota with streams from many other addresses.
		for i := range all {
			l.TryAcquire(fmt.Sprint("10.1.", i))
		}
	}
	stranger := hosttest.Connect(t, m.Host).Open(host.HelloProtocol)
	if err := host.WriteFrame(stranger, host.MaxHello, host.Hello{}); err == nil {
		if n, err := stranger.Read(make([]byte, 1)); err == nil {
			t.Errorf("a non-member over the stream limit read %d bytes, want a read error", n)
		}
	}
	back.Reconnect()
	back.Authenticate(m.founding)
}

// The limit per protocol applies both to streams served by a handler and to those accepted from a listener.
func TestStreamsPerMemberAreLimited(t *testing.T) {
	m := listening(t)
	var held, most atomic.Int64
	m.Handle("held", func(_ context.Context, s host.Stream) {
		now := held.Add(1)
		for old := most.Load(); now > old && !most.CompareAndSwap(old, now); old = most.Load() {
		}
		_, _ = io.Copy(io.Discard, s)
		held.Add(-1)
		_ = s.Close()
	})
	l := m.Listener("accepted")
	accepted := make(chan struct{}, 2*host.MaxOfMember)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			// The accepted streams are never closed, so they keep counting against the limit.
			if _, err := l.Accept(); err != nil {
				return
			}
			accepted <- struct{}{}
		}
	}()
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	for _, name := range []string{"held", "accepted"} {
		for range host.MaxOfMember + host.MaxOfMember/2 {
			if s, err := v.TryOpen(m.Protocol(name)); err == nil {
				_, _ = s.Write([]byte{1}) // libp2p opens a stream only on its first write
			}
		}
	}
	hosttest.Eventually(t, "the maximum number of connections is held",
		func() bool { return most.Load() == host.MaxOfMember })
	hosttest.Eventually(t, "the maximum number of streams is accepted",
		func() bool { return len(accepted) == host.MaxOfMember })
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	<-ended
}
