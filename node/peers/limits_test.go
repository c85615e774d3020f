package peers

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/link"
	"muster/offers/protocol"
	"muster/p2p/host"
	"muster/p2p/identity"
)

func isShop(peer string) bool { return strings.HasPrefix(peer, "shop") }

// peerStream is one end of a pipe to a named peer.
type peerStream struct {
	net.Conn
	name string
}

func (s peerStream) RemoteAddr() net.Addr        { return &net.UnixAddr{Name: s.name} }
func (s peerStream) RemotePeer() identity.PeerID { return identity.PeerID(s.name) }
func (s peerStream) CloseWrite() error           { return s.Close() }
func (s peerStream) Reset() error                { return s.Close() }

func streamFrom(name string) peerStream {
	c, _ := net.Pipe()
	return peerStream{c, name}
}

// queuedPeers is a listener that accepts a connection for each name that it receives.
type queuedPeers chan string

func (queuedPeers) Addr() net.Addr { return nil }
func (q queuedPeers) Close() error { close(q); return nil }

func (q queuedPeers) Accept() (net.Conn, error) {
	if name, open := <-q; open {
		return streamFrom(name), nil
	}
	return nil, net.ErrClosed
}

func TestConfinedMembersCannotTakeAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue, accepted := make(queuedPeers), make(chan net.Conn, 1000)
		l := newFairListener(queue, isShop, 100)
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				accepted <- c
			}
		}()
		got := map[string]int{}
		for _, name := range []string{"shop1", "shop2", "shop3", "voter"} {
			before := len(accepted)
			for range 60 {
				queue <- name
			}
			synctest.Wait()
			got[name] = len(accepted) - before
		}
		if want := map[string]int{"shop1": 50, "shop2": 2 * ownConns, "shop3": ownConns, "voter": 60}; !maps.Equal(got, want) {
			t.Errorf("accepted %v, want %v", got, want)
		}
		for range 3*50 + 60 { // blocks unless the waiting connections follow
			(<-accepted).Close()
		}
	})
}

func TestLinksOfAConfinedMemberAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int64
		done := make(chan struct{})
		serve := LimitLinks(isShop, func(context.Context, host.Stream) { open.Add(1); <-done })
		for name, want := range map[string]int64{"shop1": maxLinks, "shop2": maxLinks, "voter": 30} {
			for range 30 {
				go serve(t.Context(), streamFrom(name))
			}
			synctest.Wait()
			if got := open.Swap(0); got != want {
				t.Errorf("%s has %d links, want %d", name, got, want)
			}
		}
		close(done)
		synctest.Wait()
		start := time.Now()
		for range 200 {
			serve(t.Context(), streamFrom("shop1"))
		}
		if took := time.Since(start); open.Load() != 200 || took < 100*linkInterval {
			t.Errorf("%d of 200 consecutive links were served in %v, want all with a delay", open.Load(), took)
		}
	})
}

type testMessage = *protocol.AgentToMaster

// linkEvents is both ends of a link. It receives a value for each connection and each message.
type linkEvents chan struct{}

func (e linkEvents) Open(string, link.Sender[testMessage]) (uint64, link.Receiver[testMessage], error) {
	return 1, e, nil
}
func (e linkEvents) Receive(testMessage) error { e <- struct{}{}; return nil }
func (e linkEvents) Connected(uint64)          { e <- struct{}{} }
func (linkEvents) Followers() int              { return 1 }
func (linkEvents) Disconnected()               {}
func (linkEvents) Closed(error)                {}
func (linkEvents) Changed() <-chan struct{}    { return nil }
func (linkEvents) Leader() (link.Leadership, bool) {
	return link.Leadership{Peer: "leader", Term: 1}, true
}

func TestMessagesOfAConfinedMemberAreDelayed_Long(t *testing.T) {
	large := &protocol.AgentToMaster{Proofs: [][]byte{make([]byte, 99*bytesPerMessage)}} // counts as 100
	for name, want := range map[string]time.Duration{"shop": 2 * time.Second, "voter": 0} {
		synctest.Test(t, func(t *testing.T) {
			events := make(linkEvents)
			serve := LimitedLinkHandler(isShop, events, nil, func(host.Stream, error) {})
			dial := func(context.Context, string, string) (link.Stream, error) {
				here, there := net.Pipe()
				go serve(t.Context(), peerStream{there, name})
				return here, nil
			}
			up := link.NewUplink(name, "test", events, dial, events, slog.New(slog.DiscardHandler))
			go func() { _ = up.Run(t.Context(), events) }() // it returns when the test ends
			<-events
			start := time.Now()
			for range (messageBurst + 2*messagesPerSecond) / 100 {
				if err := up.Send(large); err != nil {
					t.Fatal(err)
				}
				<-events
			}
			if took := time.Since(start).Round(time.Second); took != want {
				t.Errorf("the messages of %s took %v, want %v", name, took, want)
			}
		})
	}
}

func TestReportIsNormalizedToItsType(t *testing.T) {
	type report struct{ Tasks []struct{ Ports []int } }
	rt := feature.NodeReportRoute("/", func(url.Values) (*report, error) { return &report{}, nil })
	for sent, want := range map[string]string{
		`{"extra":1}`: `{"Tasks":[]}`, `{"tasks":[null]}`: `{"Tasks":[{"Ports":[]}]}`, `{"Tasks":7}`: "", `null`: "",
		`{"Tasks":[{}` + strings.Repeat(",null", 300_000) + `]}`: "",
	} {
		if got, err := normalizeReport(&rt, "shop", []byte(sent)); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%.40s: got %.40s, %v; want %s", sent, got, err, want)
		}
	}
}

func TestRequestIsRetriedAfterASlowLeadershipTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transferred := false
		rt := feature.Route{Pattern: "POST /x", Timeout: time.Minute, Handle: func(http.ResponseWriter, *http.Request) error {
			if transferred {
				return nil
			}
			time.Sleep(2 * RequestTimeout)
			transferred = true
			return feature.ErrNotLeading
		}}
		r := httptest.NewRequest(http.MethodPost, "/x", nil)
		if err := (testNode{name: "leader"}).forwarder(rt).serveOnLeader(&rt, httptest.NewRecorder(), r, false); err != nil {
			t.Error(err)
		}
	})
}

func TestConfinedMembersRequestsAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := testNode{name: "leader"}.forwarder(feature.Route{
			Pattern: "GET /x", Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
			Handle: func(http.ResponseWriter, *http.Request) error { return nil },
		}).MemberHandler(feature.Tell)
		for peer, want := range map[string]time.Duration{"voter": 0, "confined": 100 * requestInterval} {
			began := time.Now()
			for range requestBurst + 100 {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/x", nil)
				r.RemoteAddr = peer
				if handler.ServeHTTP(w, r); w.Code != http.StatusOK {
					t.Fatalf("%s: got %d %s", peer, w.Code, w.Body)
				}
			}
			if got := time.Since(began).Round(requestInterval); got != want {
				t.Errorf("%s: the requests took %s, want %s", peer, got, want)
			}
		}
	})
}
