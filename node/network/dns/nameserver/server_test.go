package nameserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// resolvConf writes a resolv.conf file with the given space-separated name servers.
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

var discard = slog.New(slog.DiscardHandler)

// fakeRecords stands in for the daemon's resolver.
type fakeRecords struct {
	entries    map[string]record.Entry
	whole      bool        // if true, Snapshot returns all entries instead of nil
	leaderless atomic.Bool // there is no leader, and the daemon has no records
	stalls     atomic.Bool // there is a leader, but it does not respond
	recovering atomic.Bool // there is a new leader, which knows no tasks yet
}

func (f *fakeRecords) IsLive() bool { return !f.leaderless.Load() }

func (f *fakeRecords) Lookup(ctx context.Context, name string) (record.Entry, error) {
	if f.leaderless.Load() || f.stalls.Load() {
		<-ctx.Done()
		return record.Entry{}, ctx.Err()
	}
	e := f.entries[name]
	if f.recovering.Load() {
		e = record.Entry{Unconfirmed: true}
	}
	e.ValidFor = time.Second
	return e, nil
}

func (f *fakeRecords) Snapshot() map[string]record.Entry {
	if f.whole {
		return f.entries
	}
	return nil
}

var ip = netip.MustParseAddr

func hostEntry(address string) record.Entry {
	return record.Entry{Exists: true, Addresses: []netip.Addr{ip(address)}}
}

// exampleRecords returns the records of a cluster with a service that has the given number of instances.
func exampleRecords(instances int) *fakeRecords {
	srv := record.Entry{Exists: true, Targets: map[string][]netip.Addr{}}
	for i := range instances {
		host := record.UniqueName("web-shop", fmt.Sprint(i), "S1") + ".marathon.mesos."
		srv.Services = append(srv.Services, record.Service{Host: host, Port: 80})
		srv.Targets[host] = []netip.Addr{ip(fmt.Sprint("10.1.0.", i))}
	}
	return &fakeRecords{entries: map[string]record.Entry{
		"leader.mesos.": hostEntry("10.0.0.1"), "0.web-shop.marathon.mesos.": hostEntry("10.1.0.0"),
		"_web-shop._tcp.marathon.mesos.": srv,
		"driver.spark.mesos.": {
			Exists: true, Addresses: []netip.Addr{ip("192.168.1.10")},
			Locations: map[string][]record.Location{
				"driver.spark.mesos.": {{Node: "far", Address: ip("192.168.1.10")}},
			},
		},
	}}
}

// runServer runs a DNS server with the network map from exampleMap, until stop is called or the test ends.
func runServer(t *testing.T, cfg Config, records Records) (s *Server, stop func()) {
	t.Helper()
	s, err := NewServer(cfg, discard)
	if err != nil {
		t.Fatal(err)
	}
	m := exampleMap()
	s.SetRecords(records, func() *netmap.Map { return m })
	return s, background(t, func(ctx context.Context) error {
		err := s.Run(ctx)
		<-ctx.Done()
		return errors.Join(err, s.Close())
	})
}

// background runs a function in a new goroutine until stop is called or the test ends.
func background(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func startServer(t *testing.T, servers string, records Records) *Server {
	t.Helper()
	s, _ := runServer(t, Config{Address: localhost, ResolvConf: resolvConf(t, servers), Dir: t.TempDir()}, records)
	return s
}

// summary formats a DNS reply for comparison. It returns the error code, or else the sorted data of the answer records.
func summary(m *dns.Msg) string {
	if m.Rcode != dns.RcodeSuccess {
		return dns.RcodeToString[m.Rcode]
	}
	var answers []string
	for _, rr := range m.Answer {
		answers = append(answers, strings.TrimPrefix(rr.String(), rr.Header().String()))
	}
	slices.Sort(answers)
	return strings.Join(answers, ", ")
}

// reuseAddress sets SO_REUSEADDR on a socket, as dnsmasq does.
var reuseAddress = net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
	controlErr := c.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	})
	return errors.Join(controlErr, err)
}}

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
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	s := startServer(t, "127.0.0.153", exampleRecords(7))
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
	if got := s.Status(); m.Rcode != dns.RcodeServerFailure || got != (Status{UpstreamFailing: true}) {
		t.Errorf("server with itself as its only upstream: Status() = %+v and the response is %v, want no upstream "+
			"servers, a failure and SERVFAIL", got, m)
	}
	s.SetRecords(exampleRecords(50), nil)
	if m := send(t, "tcp", localhost, question(srv, dns.TypeSRV)); m.Truncated || len(m.Answer) != 50 {
		t.Errorf("a query over TCP returned %v, want all 50 answers", m)
	}
	if m := send(t, "udp", localhost, question(srv, dns.TypeSRV)); !m.Truncated {
		t.Errorf("expected the truncation flag on a UDP response that omits answers, but got %v", m)
	}
}

func TestMachineResolverCanStartLater(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	for _, bind := range []string{"127.0.0.1:53", "0.0.0.0:53"} {
		t.Run(bind, func(t *testing.T) {
			s := startServer(t, "127.0.0.1", exampleRecords(1))
			packets, err := reuseAddress.ListenPacket(t.Context(), "udp4", bind)
			if err != nil {
				t.Fatal(err)
			}
			defer packets.Close()
			streams, err := reuseAddress.Listen(t.Context(), "tcp4", bind)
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
				if got := summary(send(t, "udp", s.AddressFor(netip.Addr{}), question(name, dns.TypeA))); got != want {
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
		address, machine string
		want             string
	}{
		"default":            {"127.0.0.1", "10.0.0.1", "127.0.0.153 127.0.0.1"},
		"local resolver":     {"127.0.0.1", "127.0.0.1 10.0.0.1", "127.0.0.153 invalid IP"},
		"address of the API": {"127.0.0.2", "127.0.0.1", "127.0.0.2 invalid IP"},
		"API on a resolver":  {"127.0.1.1", "127.0.1.1", "127.0.0.153 invalid IP"},
	} {
		cfg := Config{
			Address:    ip(c.address),
			ResolvConf: resolvConf(t, c.machine),
		}
		if got := fmt.Sprint(cfg.defaultAddresses()); got != c.want {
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
