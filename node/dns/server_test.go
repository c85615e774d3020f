package dns

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"muster/isolate/isolatetest"
)

// resolvConf writes a file that lists the space-separated servers.
func resolvConf(t *testing.T, servers string) string {
	t.Helper()
	var text []byte
	for server := range strings.FieldsSeq(servers) {
		text = fmt.Appendln(text, "nameserver", server)
	}
	file := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func startServer(t *testing.T, servers string, c Cluster) *Server {
	t.Helper()
	s, err := NewServer(Config{Address: localhost, ResolvConf: resolvConf(t, servers)}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	s.Answer(runVoter(t, c))
	return s
}

func question(name string, kind uint16) *dns.Msg { return new(dns.Msg).SetQuestion(name, kind) }

func send(t *testing.T, network string, server netip.Addr, q *dns.Msg) *dns.Msg {
	t.Helper()
	m, err := exchange(network, q, server)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestServerFollowsTheProtocol(t *testing.T) {
	if isolatetest.InOwnNetwork(t) {
		return
	}
	s := startServer(t, "127.0.0.153", largeService(t, 7))
	const srv = "_web-shop._tcp.marathon.mesos."
	for _, at := range []netip.Addr{defaultAddress, localhost} {
		for _, network := range []string{"udp", "tcp"} {
			m := send(t, network, at, question("0.web-shop.marathon.mesos.", dns.TypeA))
			if summary(m) != "10.1.0.0" || m.IsEdns0() != nil {
				t.Errorf("a query to %s over %s returned %v, want 10.1.0.0 without EDNS", at, network, m)
			}
		}
	}
	m := send(t, "udp", localhost, question(srv, dns.TypeSRV))
	if m.Truncated || len(m.Answer) != 7 || len(m.Extra) == 7 {
		t.Errorf("got UDP response %v, want all 7 answers, some additional records omitted and no truncation flag", m)
	}
	m = send(t, "udp", localhost, question(srv, dns.TypeSRV).SetEdns0(4096, false))
	if m.IsEdns0() == nil || len(m.Extra) != 8 {
		t.Errorf("a query with EDNS returned %v, want an EDNS response with 8 additional records", m)
	}
	q := question(srv, dns.TypeSRV).SetEdns0(4096, false)
	q.IsEdns0().SetVersion(1)
	m = send(t, "udp", localhost, q)
	if m.Rcode != dns.RcodeBadVers || m.IsEdns0().Version() != 0 || len(m.Answer) > 0 {
		t.Errorf("a query with EDNS version 1 returned %v, want BADVERS with version 0 and no answers", m)
	}
	q = question(srv, dns.TypeSRV)
	q.Question[0].Qclass = dns.ClassCHAOS
	if m := send(t, "udp", localhost, q); m.Rcode != dns.RcodeRefused {
		t.Errorf("a query of class CHAOS returned %v, want REFUSED", m)
	}
	m = send(t, "udp", localhost, question("example.org.", dns.TypeA))
	if servers, failing := s.Forwarding(); m.Rcode != dns.RcodeServerFailure || servers != 0 || !failing {
		t.Errorf("server with itself as its only upstream: Forwarding() = %d, %v and the response is %v, want 0, "+
			"true and SERVFAIL", servers, failing, m)
	}
	s.Answer(runResolver(t, &fakeSource{cluster: largeService(t, 50)}, &fakeVoters{}))
	if m := send(t, "udp", localhost, question(srv, dns.TypeSRV)); !m.Truncated {
		t.Errorf("expected the truncation flag on a UDP response that omits answers, but got %v", m)
	}
}

func TestMachineResolverCanStartLater(t *testing.T) {
	if isolatetest.InOwnNetwork(t) {
		return
	}
	for _, bind := range []string{"127.0.0.1:53", "0.0.0.0:53"} {
		t.Run(bind, func(t *testing.T) {
			s := startServer(t, "127.0.0.1", example(t))
			packets, err := listenConfig(true).ListenPacket(t.Context(), "udp4", bind)
			if err != nil {
				t.Fatal(err)
			}
			defer packets.Close()
			streams, err := listenConfig(true).Listen(t.Context(), "tcp4", bind)
			if err != nil {
				t.Fatal(err)
			}
			defer streams.Close()
			resolver := dns.Server{PacketConn: packets}
			resolver.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
				if err := w.WriteMsg(failure(q, dns.RcodeNameError)); err != nil {
					t.Error(err)
				}
			})
			go func() { _ = resolver.ActivateAndServe() }() // serves until the connection is closed

			s.mu.Lock()
			s.tcpTried = time.Time{} // as if a second had passed
			s.mu.Unlock()
			for name, want := range map[string]string{"example.org.": "NXDOMAIN", "leader.mesos.": "10.0.0.1"} {
				if got := summary(send(t, "udp", s.For(netip.Addr{}), question(name, dns.TypeA))); got != want {
					t.Errorf("%s: got %s, want %s", name, got, want)
				}
			}
			if bind == "127.0.0.1:53" {
				got := summary(send(t, "tcp", defaultAddress, question("leader.mesos.", dns.TypeA)))
				if got != "10.0.0.1" {
					t.Errorf("a query over TCP returned %s, want 10.0.0.1", got)
				}
			}
		})
	}
}

func TestAddressesYieldToTheMachineResolver(t *testing.T) {
	for name, c := range map[string]struct {
		address, machine, legacy string
		explicit                 bool
		want                     string
	}{
		"default":            {"127.0.0.1", "10.0.0.1", "", false, "127.0.0.153 127.0.0.1"},
		"local resolver":     {"127.0.0.1", "127.0.0.1 10.0.0.1", "", false, "127.0.0.153 invalid IP"},
		"resolver added":     {"127.0.0.1", "127.0.0.1", "127.0.0.1 10.0.0.1", false, "127.0.0.153 invalid IP"},
		"pointed at muster":  {"127.0.0.1", "127.0.0.1", "127.0.0.1 127.0.0.1", false, "127.0.0.153 127.0.0.1"},
		"address of the API": {"127.0.0.2", "127.0.0.1", "", false, "127.0.0.2 invalid IP"},
		"API on a resolver":  {"127.0.1.1", "127.0.1.1", "", false, "127.0.0.153 invalid IP"},
		"explicit":           {"127.0.0.1", "127.0.0.1", "", true, "127.0.0.1 invalid IP"},
	} {
		cfg := Config{netip.MustParseAddr(c.address), c.explicit, resolvConf(t, c.machine), resolvConf(t, c.legacy)}
		if got := fmt.Sprint(cfg.addresses()); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestForwarderSkipsFailingServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unresponsive = -1
		first, second := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		rcodes := map[netip.Addr]int{}
		f := newForwarder(func() []netip.Addr { return []netip.Addr{first, second} }, slog.New(slog.DiscardHandler))
		f.exchange = func(_ string, q *dns.Msg, server netip.Addr) (*dns.Msg, error) {
			if rcodes[server] == unresponsive {
				time.Sleep(forwardTimeout)
				return nil, errors.New("timeout")
			}
			return failure(q, rcodes[server]), nil
		}
		expect := func(ofFirst, want int, wait time.Duration) {
			t.Helper()
			rcodes[first] = ofFirst
			began := time.Now()
			m := f.forward("udp", question("example.org.", dns.TypeA))
			if m.Rcode != want || time.Since(began) != wait {
				t.Errorf("with rcode %d from the first name server, forward() returned rcode %d after %v, want %d "+
					"after %v",
					ofFirst, m.Rcode, time.Since(began), want, wait)
			}
		}
		for _, rcode := range []int{dns.RcodeRefused, dns.RcodeServerFailure, dns.RcodeNotImplemented} {
			expect(rcode, dns.RcodeSuccess, 0)
		}
		expect(dns.RcodeNameError, dns.RcodeNameError, 0)
		expect(unresponsive, dns.RcodeSuccess, forwardTimeout)
		expect(unresponsive, dns.RcodeSuccess, 0)
		time.Sleep(preferFor)
		expect(dns.RcodeNameError, dns.RcodeNameError, 0)
	})
}
