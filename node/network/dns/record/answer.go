package record

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/miekg/dns"
)

// Parameters of the cluster's zones. Times are in seconds.
const (
	TTL            = 5 // short, because tasks move
	negativeTTL    = 1 // shorter than TTL, because clients often query a name just before its task starts
	RefreshSeconds = 60
	Hostmaster     = "root." + Zone
)

// Answer builds the response to a query for the entry's name, which is in the given zone.
func (e Entry) Answer(q *dns.Msg, zone string) *dns.Msg {
	m := new(dns.Msg).SetReply(q)
	m.Authoritative, m.RecursionAvailable = true, true
	asked, name := q.Question[0].Name, Canonical(q.Question[0].Name)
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
	if e.Pointer != "" && wants(dns.TypePTR) {
		m.Answer = append(m.Answer, &dns.PTR{Hdr: header(asked, dns.TypePTR), Ptr: e.Pointer})
	}
	rand.Shuffle(len(m.Answer), func(i, j int) { m.Answer[i], m.Answer[j] = m.Answer[j], m.Answer[i] })
	if name == zone && wants(dns.TypeSOA) {
		m.Answer = append(m.Answer, soa(zone))
	}
	if name == zone && wants(dns.TypeNS) {
		m.Answer = append(m.Answer, &dns.NS{Hdr: header(zone, dns.TypeNS), Ns: NameServer})
		m.Extra = addressRecords(e.Targets[NameServer], NameServer, dns.TypeANY)
	}
	if len(m.Answer) == 0 {
		m.Ns = []dns.RR{soa(zone)}
		// Return NXDOMAIN only if the name has no subdomains either, because NXDOMAIN denies the whole subtree (RFC
		// 8020).
		if !e.Exists {
			m.Rcode = dns.RcodeNameError
		}
	}
	return m
}

// addressRecords returns a host's A records, AAAA records, or both. The records use the name exactly as the client
// spelled it.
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
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: TTL}
}

// Serial returns the serial number of a zone.
func Serial() uint32 { return uint32(time.Now().Unix()) }

func soa(zone string) dns.RR {
	h := header(zone, dns.TypeSOA)
	h.Ttl = negativeTTL
	return &dns.SOA{
		Hdr: h, Ns: NameServer, Mbox: Hostmaster, Serial: Serial(),
		Refresh: RefreshSeconds, Retry: 600, Expire: 86400, Minttl: negativeTTL,
	}
}
