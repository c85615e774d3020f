package egress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"muster/offers/extension/allowlist"
)

const dialTimeout = 30 * time.Second

// ErrDenied means that the task itself could not make a connection.
var ErrDenied = errors.New("the task's group may not connect to this address")

var errNotListed = fmt.Errorf("%w: ask an admin to add it to the egress rules that `muster group list` shows", ErrDenied)

// Policy describes what a task may connect to. A nil Policy allows everything.
type Policy struct {
	Group     string // tasks of different groups do not share downloads
	DenyLocal bool   // deny the node's loopback and link-local addresses
	// FilterLinkLocal closes allowlist.LinkLocal to the task's container too, if it starts on the bridge.
	FilterLinkLocal bool
	// Protected reports whether an address belongs to another task that does not admit this one. It may be nil.
	Protected func(netip.AddrPort) bool
	// Listed reports whether the group's egress rules allow an address. It is nil if the group has none.
	Listed func(netip.AddrPort) bool
}

// Check returns an error that wraps ErrDenied if the task may not connect to an address.
func (p *Policy) Check(to netip.AddrPort) error {
	ip := to.Addr().Unmap().WithZone("")
	switch {
	case p == nil:
	case p.DenyLocal && (!ip.IsGlobalUnicast() || allowlist.IsLinkLocal(ip)):
		return fmt.Errorf("%w: it is local to the node; use an address that the containers of %s can reach",
			ErrDenied, p.Group)
	case p.Listed != nil && !p.Listed(netip.AddrPortFrom(ip, to.Port())):
		return errNotListed
	case p.Protected != nil && p.Protected(netip.AddrPortFrom(ip, to.Port())):
		return fmt.Errorf("%w: ask the service's owner to add %s to allowFrom", ErrDenied, p.Group)
	}
	return nil
}

// AllowingLocal returns the policy without DenyLocal.
func (p *Policy) AllowingLocal() *Policy {
	if p == nil {
		return nil
	}
	return &Policy{Group: p.Group, Protected: p.Protected, Listed: p.Listed}
}

// AllowingUnlisted returns the policy without Listed.
func (p *Policy) AllowingUnlisted() *Policy {
	if p == nil {
		return nil
	}
	return &Policy{Group: p.Group, DenyLocal: p.DenyLocal, Protected: p.Protected}
}

// CacheKey returns a suffix for the keys of cached or shared downloads. It is "" for a nil Policy.
func (p *Policy) CacheKey() string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("\x00%s\x00%v", p.Group, p.DenyLocal)
}

// Control is a net.Dialer.Control function. It sees the resolved address, so a DNS name cannot evade the policy.
func (p *Policy) Control(_, address string, _ syscall.RawConn) error {
	if p == nil {
		return nil
	}
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return p.Check(to)
}

// CheckURL checks the addresses of a server that this process does not dial. Without egress rules, it allows a name
// that the node cannot resolve, because at some sites only the HTTP proxy can.
func (p *Policy) CheckURL(ctx context.Context, u *url.URL) error {
	if p == nil {
		return nil
	}
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", cmp.Or(u.Port(), u.Scheme))
	if err != nil {
		return err
	}
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname()) // none after an error
	isIPv4 := func(ip netip.Addr) bool { return ip.Unmap().Is4() }
	if p.Listed != nil && !slices.ContainsFunc(addresses, isIPv4) {
		return fmt.Errorf("%s: %w: the node found no IPv4 address to check against the egress rules", u.Host, ErrDenied)
	}
	for _, ip := range addresses {
		policy := p
		if !isIPv4(ip) { // most egress rules list only the IPv4 addresses of a server
			policy = p.AllowingUnlisted()
		}
		if err := policy.Check(netip.AddrPortFrom(ip, uint16(port))); err != nil {
			return fmt.Errorf("%s: %w", u.Host, err)
		}
	}
	return nil
}

type policyKey struct{}

// NewContext returns a context whose requests are subject to p.
func NewContext(ctx context.Context, p *Policy) context.Context {
	return context.WithValue(ctx, policyKey{}, p)
}

// FromContext returns the context's Policy, or nil.
func FromContext(ctx context.Context) *Policy {
	p, _ := ctx.Value(policyKey{}).(*Policy)
	return p
}

// Transport applies the Policy in each request's context.
type Transport struct{ *http.Transport }

// RoundTrip sends a request that has a Policy on a new connection, because an idle one may be another task's.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	p := FromContext(r.Context())
	if p == nil {
		return t.Transport.RoundTrip(r)
	}
	own := t.Clone()
	own.DisableKeepAlives, own.ForceAttemptHTTP2 = true, true
	dialer := &net.Dialer{Timeout: dialTimeout, Control: p.Control}
	own.DialContext = dialer.DialContext
	if t.Proxy != nil {
		own.Proxy = func(r *http.Request) (*url.URL, error) {
			proxy, err := t.Proxy(r)
			if proxy == nil || err != nil {
				return nil, err
			}
			dialer.Control = nil // the operator has chosen the proxy's address
			return proxy, p.CheckURL(r.Context(), r.URL)
		}
	}
	return own.RoundTrip(r)
}
