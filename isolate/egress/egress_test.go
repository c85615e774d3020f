package egress

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"testing"
)

func TestCheckClassifiesLocalAddresses(t *testing.T) {
	p := &Policy{DenyLocal: true}
	for address, local := range map[string]bool{
		"127.0.0.2": true, "::1": true, "::ffff:127.0.0.1": true, "0.0.0.0": true, "169.254.0.1": true,
		"fe80::1%eth0": true, "192.168.1.1": false, "2001:db8::1": false,
		// Cloud metadata services, and their neighbors. Check opens no connection.
		"169.254.169.254": true, "100.100.100.200": true, "::ffff:100.100.100.200": true, "100.100.100.201": false,
		"fd00:ec2::254": true, "fd00:ec2::254%eth0": true, "fd20:ce::254": true, "fd00:ec2::255": false,
	} {
		to := netip.AddrPortFrom(netip.MustParseAddr(address), 80)
		if err := p.Check(to); errors.Is(err, ErrDenied) != local || p.AllowingLocal().Check(to) != nil {
			t.Errorf("%s: got %v, want it denied only by DenyLocal: %v", address, err, local)
		}
	}
}

func TestTransportChecksEveryConnection(t *testing.T) {
	serve := func(h http.Handler) *httptest.Server {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		return s
	}
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	closed, open := serve(empty), serve(empty)
	redirect := serve(http.RedirectHandler(closed.URL, http.StatusFound))
	port := netip.MustParseAddrPort(closed.Listener.Addr().String()).Port()
	p := &Policy{Protected: func(to netip.AddrPort) bool { return to.Port() == port }}
	direct := closed.Client().Transport.(*http.Transport)
	proxied := &http.Transport{Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(closed.URL) }}
	for _, c := range []struct {
		name, url string
		transport *http.Transport
		policy    *Policy
		want      error
	}{
		{"no policy", closed.URL, direct, nil, nil},
		{"idle connection", closed.URL, direct, p, ErrDenied},
		{"host name", fmt.Sprint("http://localhost:", port), direct, p, ErrDenied},
		{"redirect", redirect.URL, direct, p, ErrDenied},
		{"allowed", open.URL, direct, p, nil},
		{"proxy", closed.URL, proxied, p, ErrDenied},
		{"allowed through a proxy", open.URL, proxied, p, nil},
	} {
		request, err := http.NewRequestWithContext(NewContext(t.Context(), c.policy), http.MethodGet, c.url, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := (&http.Client{Transport: Transport{c.transport}}).Do(request)
		if err == nil {
			response.Body.Close()
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}

func TestEgressRulesApplyToServersBehindAProxy(t *testing.T) {
	p := &Policy{Listed: func(to netip.AddrPort) bool { return to.Port() == 80 }}
	for host, allowed := range map[string]bool{"127.0.0.1": true, "127.0.0.1:81": false, "[::1]": false, "": false} {
		u := &url.URL{Scheme: "http", Host: host}
		if err := p.AllowingLocal().CheckURL(t.Context(), u); errors.Is(err, ErrDenied) == allowed {
			t.Errorf("%q: got %v", host, err)
		}
	}
}
