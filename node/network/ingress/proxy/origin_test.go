package proxy

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"muster/node/netmap"
)

const balancer, otherPeer = "127.0.0.2", "127.0.0.3"

func newTrustingRig(t *testing.T, proxyProtocol bool) *rig {
	b := serverBackend(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header["X-Real-Ip"])
		for _, name := range []string{"For", "Proto", "Host", "Port"} {
			fmt.Fprint(w, r.Header["X-Forwarded-"+name])
		}
	})
	trusted := []netip.Prefix{netip.MustParsePrefix(balancer + "/32"), netip.MustParsePrefix("10.0.0.0/8")}
	return newConfiguredRig(t, Config{TrustedProxies: trusted, ProxyProtocol: proxyProtocol},
		service(netmap.Route{Host: "a.test"}, b), service(netmap.Route{Listen: 7000}, b),
		service(netmap.Route{Host: "a.test", Path: "/secure", RedirectHTTP: true}, b))
}

// wantRaw sends the start of a request from an address, and checks the start of the response.
func (r *rig) wantRaw(from string, port uint16, request, want string) {
	r.t.Helper()
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", r.sockets.address(port))
	if err != nil {
		r.t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, request, "\nHost: a.test\n\n")
	got := "closed"
	if response, err := http.ReadResponse(bufio.NewReader(c), nil); err == nil {
		if got = response.Status; response.StatusCode == http.StatusOK {
			got = responseText(response, nil)
		}
	}
	if !strings.HasPrefix(got, want) {
		r.t.Errorf("%q from %s: got %q, want %q", request, from, got, want)
	}
}

func TestOnlyTrustedProxiesReportTheOrigin(t *testing.T) {
	r := newTrustingRig(t, false)
	for headers, want := range map[string]string{
		"For: 192.0.2.66, 192.0.2.1:999\nX-Forwarded-For: 10.0.0.1": "[192.0.2.1][192.0.2.1, 10.0.0.1, 127.0.0.2]",

		"For: 10.0.0.1, 2001:db8::1": "[2001:db8::1][2001:db8::1, 127.0.0.2][http][a.test][80]",
		"For: 192.0.2.66, unknown":   "[127.0.0.2][127.0.0.2]",
		"Proto: http, HTTPS":         "[127.0.0.2][127.0.0.2][https][a.test][443]",
		"Proto: gopher":              "[127.0.0.2][127.0.0.2][http]",
		"Host: b.test:81":            "[127.0.0.2][127.0.0.2][http][b.test:81][81]",
		"Port: 82":                   "[127.0.0.2][127.0.0.2][http][a.test][82]",
	} {
		request := "GET / HTTP/1.1\nX-Forwarded-" + headers
		r.wantRaw(balancer, 80, request, "200 "+want)
		r.wantRaw(otherPeer, 80, request, "200 [127.0.0.3][127.0.0.3][http][a.test][80]")
	}
	r.wantRaw(balancer, 80, "GET /secure HTTP/1.1\nX-Forwarded-Proto: https", "200")
	r.wantRaw(balancer, 80, "GET /secure HTTP/1.1\nX-Forwarded-Proto: http", "308")
	r.wantRaw(otherPeer, 80, "GET /secure HTTP/1.1\nX-Forwarded-Proto: https", "308")
	r.wantRaw(balancer, 80, headerV1+"GET / HTTP/1.1", "400")
}

// PROXY protocol headers for the client 192.0.2.1.
const (
	headerV1    = "PROXY TCP4 192.0.2.1 192.0.2.2 999 80\r\n"
	signatureV2 = "\r\n\r\n\x00\r\nQUIT\n"
	addressesV2 = "\xc0\x00\x02\x01\xc0\x00\x02\x02\x03\xe7\x00\x50"
	headerV2    = signatureV2 + "\x21\x11\x00\x0c" + addressesV2
	headerV2TLS = signatureV2 + "\x21\x11\x00\x1e" + addressesV2 + "\x20\x00\x0f\x01\x00\x00\x00\x00\x21\x00\x07TLSv1.3"
)

func TestProxyProtocolIsAcceptedOnlyFromTrustedProxies(t *testing.T) {
	r := newTrustingRig(t, true)
	const forged = "GET / HTTP/1.1\nX-Forwarded-For: 192.0.2.66\nX-Forwarded-Proto: https"
	for _, header := range []string{headerV1, headerV2} {
		r.wantRaw(balancer, 80, header+forged, "200 [192.0.2.1][192.0.2.1][http]")
		r.wantRaw(balancer, 80, header+"GET /secure HTTP/1.1", "308")
		r.wantRaw(balancer, 7000, header+"GET / HTTP/1.1", "200")
		r.wantRaw(otherPeer, 80, header+forged, "400")
	}
	r.wantRaw(balancer, 80, headerV2TLS+"GET /secure HTTP/1.1", "200 [192.0.2.1][192.0.2.1][https]")
	r.wantRaw(balancer, 80, signatureV2+"\x20\x00\x00\x00GET / HTTP/1.1", "200 [127.0.0.2]") // a health check
	r.wantRaw(balancer, 80, forged, "closed")
	r.wantRaw(balancer, 7000, forged, "closed")
	r.wantRaw(otherPeer, 80, forged, "200 [127.0.0.3][127.0.0.3][http]")
}
