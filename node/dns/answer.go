package dns

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	ttl            = 5 // TTL of all records in seconds; short because tasks move
	refreshSeconds = 60
	hostmaster     = "root." + Zone

	firstRecordsWait = 2 * time.Second // how long a query waits for the first records after startup
	maxQuerySize     = 1232            // maximum UDP query size in bytes, as advertised by EDNS
)

// ServeDNS answers one query.
func (s *Server) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	s.retryTCP()
	network := w.RemoteAddr().Network()
	reply := s.reply(network, q)
	size := dns.MaxMsgSize
	if network == "udp" {
		size = dns.MinMsgSize
	}
	if e := q.IsEdns0(); e != nil {
		size = max(size, int(e.UDPSize()))
		// The response to an EDNS query must have an OPT record (RFC 6891, section 6.1.1).
		if reply.IsEdns0() == nil {
			reply.SetEdns0(maxQuerySize, e.Do())
		}
	}
	truncate(reply, size)
	packed, err := reply.Pack()
	if err != nil {
		s.log.Warn("failed to encode a DNS response", "question", q.Question, "err", err)
		_ = w.WriteMsg(failure(q, dns.RcodeServerFailure)) // the client may have disconnected
		return
	}
	_, _ = w.Write(packed) // the client may have disconnected
}

// truncate shortens a reply to size bytes. It does not set the TC (truncated) flag if it omits only additional records
// (RFC 2181, section 9).
func truncate(m *dns.Msg, size int) {
	truncated, required := m.Truncated, len(m.Answer)+len(m.Ns)
	m.Truncate(size)
	m.Truncated = truncated || len(m.Answer)+len(m.Ns) < required
}

func failure(q *dns.Msg, rcode int) *dns.Msg {
	m := new(dns.Msg).SetRcode(q, rcode)
	m.RecursionAvailable = true
	return m
}

func (s *Server) reply(network string, q *dns.Msg) *dns.Msg {
	if len(q.Question) != 1 || q.Opcode != dns.OpcodeQuery {
		return failure(q, dns.RcodeNotImplemented)
	}
	question := q.Question[0]
	switch e := q.IsEdns0(); {
	case !dns.IsSubDomain(Zone, strings.ToLower(question.Name)):
		return s.forwarder.forward(network, q)
	case e != nil && e.Version() != 0:
		// Only EDNS version 0 is supported (RFC 6891, section 6.1.3).
		return failure(q, dns.RcodeBadVers)
	case question.Qclass != dns.ClassINET && question.Qclass != dns.ClassANY,
		question.Qtype == dns.TypeAXFR, question.Qtype == dns.TypeIXFR:
		return failure(q, dns.RcodeRefused)
	}
	resolver := s.resolver.Load()
	if resolver == nil {
		return failure(q, dns.RcodeServerFailure)
	}
	ctx, cancel := context.WithTimeout(context.Background(), firstRecordsWait)
	defer cancel()
	e, err := resolver.Lookup(ctx, question.Name)
	if err != nil {
		s.log.Debug("failed to answer a DNS query", "name", question.Name, "err", err)
		return failure(q, dns.RcodeServerFailure)
	}
	return e.answer(q)
}

// answer builds the response to a query for the entry's name.
func (e Entry) answer(q *dns.Msg) *dns.Msg {
	m := new(dns.Msg).SetReply(q)
	m.Authoritative, m.RecursionAvailable = true, true
	asked, name := q.Question[0].Name, canonical(q.Question[0].Name)
	wants := func(kind uint16) bool { return q.Question[0].Qtype == kind || q.Question[0].Qtype == dns.TypeANY }
	m.Answer = addressRecords(e.Addresses, asked, q.Question[0].Qtype)
	if wants(dns.TypeSRV) {
		added := map[string]bool{}
		for _, at := range e.Services {
			srv := &dns.SRV{Hdr: header(asked, dns.TypeSRV), Target: at.Host, Port: at.Port, Weight: 1}
			m.Answer = append(m.Answer, srv)
			if !added[at.Host] {
				added[at.Host] = true
				m.Extra = append(m.Extra, addressRecords(e.Targets[at.Host], at.Host, dns.TypeANY)...)
			}
		}
	}
	rand.Shuffle(len(m.Answer), func(i, j int) { m.Answer[i], m.Answer[j] = m.Answer[j], m.Answer[i] })
	if name == Zone && wants(dns.TypeSOA) {
		m.Answer = append(m.Answer, soa())
	}
	if name == Zone && wants(dns.TypeNS) {
		m.Answer = append(m.Answer, &dns.NS{Hdr: header(Zone, dns.TypeNS), Ns: nameServer})
		m.Extra = addressRecords(e.Targets[nameServer], nameServer, dns.TypeANY)
	}
	if len(m.Answer) == 0 {
		m.Ns = []dns.RR{soa()}
		// Return NXDOMAIN only if no name below this one exists either, because it denies them all (RFC 8020).
		if !e.Exists {
			m.Rcode = dns.RcodeNameError
		}
	}
	return m
}

// addressRecords returns a host's A or AAAA records, or both, under the name as the client wrote it.
func addressRecords(addresses []netip.Addr, name string, kind uint16) (out []dns.RR) {
	for _, a := range addresses {
		switch {
		case a.Is4() && (kind == dns.TypeA || kind == dns.TypeANY):
			out = append(out, &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()})
		case a.Is6() && (kind == dns.TypeAAAA || kind == dns.TypeANY):
			out = append(out, &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	return out
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

func serial() uint32 { return uint32(time.Now().Unix()) }

func soa() dns.RR {
	return &dns.SOA{
		Hdr: header(Zone, dns.TypeSOA), Ns: nameServer, Mbox: hostmaster, Serial: serial(),
		Refresh: refreshSeconds, Retry: 600, Expire: 86400, Minttl: ttl,
	}
}
