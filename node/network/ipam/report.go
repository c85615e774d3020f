package ipam

import (
	"fmt"
	"net/netip"
	"slices"
)

// Limits of a Report.
const (
	MaxBlocks    = 64
	MaxRoutes    = 256
	MaxEndpoints = 16
	maxText      = 256 // bytes
	keySize      = 32  // bytes
)

// Report describes a node's network configuration to the leader.
type Report struct {
	Name      string           `json:"name"`
	Hostname  string           `json:"hostname,omitempty"`
	Key       []byte           `json:"key"`
	Machine   netip.Addr       `json:"machine"`
	Endpoints []netip.AddrPort `json:"endpoints,omitempty"`
	Ingress   bool             `json:"ingress,omitempty"`
	Routes    []netip.Prefix   `json:"routes,omitempty"` // the machine's routes, which allocations must avoid
	Needs     int              `json:"needs"`            // the number of blocks that the node needs

	// Site is the node's site setting. If that is empty, LAN identifies the machine's subnet and default gateway. LAN
	// is empty while the gateway does not respond.
	Site string `json:"site,omitempty"`
	LAN  string `json:"lan,omitempty"`

	// Holds lists the address blocks that the node is using. The leader needs the list only after a restore from a
	// snapshot that predates those allocations. It then assigns the same blocks to the node again if they are still
	// free.
	Holds []netip.Prefix `json:"holds,omitempty"`
}

// Check returns an error if the report is malformed or exceeds a limit.
func (r *Report) Check() error {
	invalidRoute := func(p netip.Prefix) bool { return !p.IsValid() || !p.Addr().Is4() }
	switch {
	case len(r.Key) != keySize:
		return fmt.Errorf("the tunnel key has %d bytes instead of %d", len(r.Key), keySize)
	case !r.Machine.IsValid():
		return fmt.Errorf("node %q has no machine address", r.Name)
	case r.Needs < 1 || r.Needs > MaxBlocks || len(r.Holds) > MaxBlocks:
		return fmt.Errorf("the node needs %d address blocks, but the limit is %d", max(r.Needs, len(r.Holds)), MaxBlocks)
	case len(r.Routes) > MaxRoutes || slices.ContainsFunc(r.Routes, invalidRoute):
		return fmt.Errorf("the node must report at most %d routes, all of them IPv4", MaxRoutes)
	case len(r.Endpoints) > MaxEndpoints:
		return fmt.Errorf("the node has %d endpoints, but the limit is %d", len(r.Endpoints), MaxEndpoints)
	case max(len(r.Name), len(r.Hostname), len(r.Site), len(r.LAN)) > maxText:
		return fmt.Errorf("the node's name, host name or site is longer than %d bytes", maxText)
	}
	return nil
}

// hasAddress reports whether the node claims an address as its own.
func (r *Report) hasAddress(ip netip.Addr) bool {
	return ip.IsValid() &&
		(ip == r.Machine || slices.ContainsFunc(r.Endpoints, func(e netip.AddrPort) bool { return e.Addr() == ip }))
}
