package proxy

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// origin describes a request as its client has sent it, before any trusted proxy.
type origin struct {
	client             netip.Addr
	hops               []string // the addresses of the client and then of the trusted proxies; never empty
	scheme, host, port string
	proxied            bool
}

func (c Config) trusts(peer netip.Addr) bool {
	return slices.ContainsFunc(c.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(peer) })
}

// originOf determines the origin of a request. Its forwarding headers count only if a trusted proxy has sent them.
// After a PROXY protocol header, the sender is the client in that header.
func (p *Proxy) originOf(r *http.Request) origin {
	peer := parseHop(r.RemoteAddr)
	conn, proxied := r.Context().Value(proxiedConnKey{}).(*proxiedConn)
	o := origin{client: peer, hops: []string{peer.String()}, scheme: "http", host: r.Host, proxied: proxied}
	if r.TLS != nil || proxied && conn.clientUsedTLS() {
		o.scheme = "https"
	}
	if p.cfg.trusts(peer) {
		o.hops, o.proxied = p.cfg.verifiedHops(peer, r.Header), true
		o.client = parseHop(o.hops[0])
		if scheme := strings.ToLower(lastValue(r.Header, "X-Forwarded-Proto")); scheme == "http" || scheme == "https" {
			o.scheme = scheme
		}
		o.host, o.port = cmp.Or(lastValue(r.Header, "X-Forwarded-Host"), o.host), lastValue(r.Header, "X-Forwarded-Port")
	}
	if !isPort(o.port) {
		o.port = urlPort(o.scheme, o.host)
	}
	return o
}

// verifiedHops follows X-Forwarded-For back from peer to the first address that is not trusted. That client may have
// forged the earlier entries.
func (c Config) verifiedHops(peer netip.Addr, h http.Header) []string {
	hops := []string{peer.String()}
	for _, text := range slices.Backward(listValues(h, "X-Forwarded-For")) {
		previous := parseHop(strings.TrimSpace(text))
		if !c.trusts(peer) || !previous.IsValid() {
			break
		}
		peer, hops = previous, append(hops, previous.String())
	}
	slices.Reverse(hops)
	return hops
}

// parseHop parses an IP address with an optional port. It returns the zero value for other text.
func parseHop(text string) netip.Addr {
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	ip, _ := netip.ParseAddr(text)
	return ip.Unmap().WithZone("")
}

func listValues(h http.Header, name string) []string {
	return strings.Split(strings.Join(h[name], ","), ",")
}

// lastValue returns the element of a header that the nearest proxy has added, or "".
func lastValue(h http.Header, name string) string {
	values := listValues(h, name)
	return strings.TrimSpace(values[len(values)-1])
}

func isPort(text string) bool {
	n, err := strconv.ParseUint(text, 10, 16)
	return err == nil && n > 0
}

// urlPort returns the port in host, or else the scheme's default. Backends build URLs from it, so the listener's port
// would be wrong behind a NAT or a load balancer.
func urlPort(scheme, host string) string {
	if _, port, err := net.SplitHostPort(host); err == nil && isPort(port) {
		return port
	}
	if scheme == "https" {
		return "443"
	}
	return "80"
}

// setForwardingHeaders replaces the forwarding headers.
func (x *exchange) setForwardingHeaders(h http.Header) {
	o := &x.from
	deleteForwardingHeaders(h)
	h.Set("X-Real-Ip", o.hops[0])
	h.Set("X-Forwarded-For", strings.Join(o.hops, ", "))
	h.Set("X-Forwarded-Proto", o.scheme)
	h.Set("X-Forwarded-Host", o.host)
	h.Set("X-Forwarded-Port", o.port)
	if x.route.StripPath {
		h.Set("X-Forwarded-Prefix", x.route.Path)
	}
	if x.user != "" {
		h.Set("X-Forwarded-User", x.user)
	}
}

// foldHeaderRune normalizes a character of a header name. Some CGI servers map all characters other than letters and
// digits to "_", so that different headers set the same variable.
func foldHeaderRune(r rune) rune {
	if unicode.IsLetter(r) || unicode.IsDigit(r) {
		return unicode.ToLower(r)
	}
	return '-'
}

func deleteForwardingHeaders(h http.Header) {
	for name := range h {
		if name == "" || !strings.ContainsRune("XxFf", rune(name[0])) {
			continue // avoids an allocation for most headers
		}
		n := strings.Map(foldHeaderRune, name)
		if strings.HasPrefix(n, "x-forwarded-") || n == "x-real-ip" || n == "forwarded" {
			delete(h, name)
		}
	}
}
