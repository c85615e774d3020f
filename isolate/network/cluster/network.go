package cluster

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/network/firewall"
	"muster/isolate/network/nft"
	"muster/isolate/runc/state"
)

// ErrStaleRules marks a failure of Apply after which the node is in the cluster network with outdated packet filters.
var ErrStaleRules = errors.New("failed to update the packet filter")

// Network manages this node's kernel configuration for the cluster network. It is safe for concurrent use.
type Network struct {
	bridge          *bridge.Bridge
	dir             string // the node's directory, which identifies the node; see Claim
	cgroup          string // the parent of the containers' cgroups
	canMatchSockets func() bool

	// applyMu serializes changes to the kernel's configuration, so it is held during netlink calls.
	applyMu   sync.Mutex
	spec      Spec
	cgroups   cgroupIDs   // the cgroup IDs that the last attempt to write the rules used
	rules     *ruleset    // nil if the table's content is unknown
	udp       udpBackends // backends that existing UDP flows may be using; nil if unknown
	redirects redirects   // as of the last deleteRedirectedFlows
	// configured is true if the node should have its address, routes and rules.
	configured bool
	// restricted is the result of restrictedCgroups in the last Apply.
	restricted map[string]uint64
	// knownVIPs and knewAllVIPs describe the Spec for which deleteUntranslatedFlows has last run.
	knownVIPs   map[netip.Addr]bool
	knewAllVIPs bool

	forwarded forwards           // as of the last deleteForwardedFlows
	firewall  *firewall.Incoming // nil if no Forward needs it
	ipv6      ipv6State

	mu           sync.Mutex
	status       Status
	needs        AddressRequirements
	needsChanged chan struct{}
}

// Status describes the result of the last Apply.
type Status struct {
	Address netip.Addr     `json:"address,omitzero"`  // zero until the node's address is configured
	Clashes []netip.Prefix `json:"clashes,omitempty"` // local networks that overlap the cluster's
	VIPs    int            `json:"vips"`
	// PortsOnly is true if the kernel cannot identify the sockets of tasks. Other nodes can then reach tasks on the
	// host network only on the ports listed in Spec.TaskPorts.
	PortsOnly bool   `json:"ports_only,omitempty"`
	Error     string `json:"error,omitempty"`

	Firewalled  bool `json:"-"` // some Forwards have yielded to a firewall
	Provisional bool `json:"-"` // Apply should be repeated soon, because a backend does not listen yet
}

// AddressRequirements holds the information that the leader uses to assign address blocks to the node.
type AddressRequirements struct {
	Blocks int            // the number of /24 blocks that the node should have in total
	Routed []netip.Prefix // networks in which the machine has an address or a route
	Local  []netip.Prefix // the same, without the summary routes that the cluster network overrides
}

// New returns the Network of the node with the directory dir. The node's containers are attached to the given bridge,
// and their cgroups are children of the given cgroup. New changes nothing on the machine.
func New(b *bridge.Bridge, dir, cgroup string) *Network {
	return &Network{
		bridge: b, dir: dir, cgroup: filepath.Join("/", cgroup), canMatchSockets: nft.Capability(probeSocketMatching),
		needsChanged: make(chan struct{}),
	}
}

// Status returns the result of the last Apply.
func (n *Network) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// Requirements returns the node's address requirements as of the last Apply, and a channel that is closed when they
// change.
func (n *Network) Requirements() (AddressRequirements, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.needs.Blocks == 0 {
		// The ranges are not known yet. If a summary route counted as local, the first Spec after a restart would lack
		// the virtual IPs that it covers.
		m, _ := inspectMachine() // Apply makes the same call and reports any error
		n.needs = AddressRequirements{Blocks: 1, Routed: m.routed, Local: outermost(m.specific)}
	}
	return n.needs, n.needsChanged
}

// RefreshRequirements updates the number of blocks in Needs without waiting for the next Apply.
func (n *Network) RefreshRequirements() {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	needs, _ := n.Requirements()
	n.updateNeeds(needs.Routed, needs.Local)
}

func (n *Network) updateNeeds(routed, local []netip.Prefix) {
	blocks := n.bridge.BlocksNeeded()
	n.mu.Lock()
	defer n.mu.Unlock()
	if blocks != n.needs.Blocks || !slices.Equal(routed, n.needs.Routed) || !slices.Equal(local, n.needs.Local) {
		close(n.needsChanged)
		n.needs, n.needsChanged = AddressRequirements{Blocks: blocks, Routed: routed, Local: local}, make(chan struct{})
	}
}

// Apply makes the kernel's configuration match spec, and restores anything that other software has removed. It leaves
// correct settings untouched. The caller must not modify spec afterwards.
func (n *Network) Apply(spec Spec) error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	spec.VIPs = keepBackendPositions(n.spec.VIPs, spec.VIPs)
	n.spec = spec
	return n.applyAndRecord()
}

// RefreshCgroups updates the rules if the cgroups of tasks have changed. Call it after starting a container or a helper
// process. The rules identify the sockets of tasks by cgroup, and those cgroups do not exist until the first such
// process starts.
func (n *Network) RefreshCgroups() error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if !n.spec.Address.IsValid() || readCgroupIDs(n.cgroup) == n.cgroups && maps.Equal(n.restrictedCgroups(), n.restricted) {
		return nil
	}
	return n.applyAndRecord()
}

// Reapply repeats the last Apply, if that has given the node an address.
func (n *Network) Reapply() error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if !n.spec.Address.IsValid() {
		return nil
	}
	return n.applyAndRecord()
}

func (n *Network) applyAndRecord() error {
	var status Status
	err := n.apply(&status)
	if err != nil {
		status.Error = err.Error()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.status = status
	return err
}

func (n *Network) apply(status *Status) error {
	spec, leases := n.spec, n.bridge.Leases()
	n.cgroups, n.restricted = readCgroupIDs(n.cgroup), n.restrictedCgroups()
	m, err := inspectMachine()
	if err != nil {
		return markStale(err, n.configured)
	}
	networks := m.localNetworks(spec.ranges())
	n.updateNeeds(m.routed, networks)
	link, err := claimDevice(n.dir)
	if err != nil {
		return markStale(err, n.configured)
	}
	if !spec.Address.IsValid() {
		return n.unconfigure(link, m)
	}
	joined := n.configured || m.hasAddress(spec.Address) // the address outlasts a restart of the daemon
	if err := spec.check(); err != nil {
		return markStale(err, joined)
	}
	clashes := OverlappingNetworks(networks, spec.ranges())
	status.Clashes = clashes
	if i := slices.IndexFunc(clashes, func(p netip.Prefix) bool { return p.Contains(spec.Address) }); i >= 0 {
		// Do not use this address, because it may belong to another machine on the local network, such as the router.
		err := fmt.Errorf("the node's address %s is in %s, which this machine already routes", spec.Address, clashes[i])
		return errors.Join(err, n.unconfigure(link, m))
	}
	// Install the packet filters first, so that the tunnel never carries unfiltered traffic.
	local := newLocalTasks(n.layout(m), leases, n.restricted)
	local.addresses = n.restrictedAddresses()
	if err := n.writeRules(local, clashes); err != nil {
		return markStale(err, joined)
	}
	ipv6Err := n.applyIPv6()
	if err := n.configureDevice(link, m, clashes); err != nil {
		return errors.Join(err, ipv6Err)
	}
	status.Firewalled, status.Provisional = n.isFirewalled(), n.ipv6.listeners.pending()
	n.configured = true
	status.Address, status.VIPs, status.PortsOnly = spec.Address, len(spec.VIPs), local.cgroupLevel == 0
	usable := slices.DeleteFunc(slices.Clone(spec.Blocks), func(p netip.Prefix) bool {
		return slices.ContainsFunc(clashes, p.Overlaps)
	})
	addresses := bridge.Cluster{Gateway: spec.Address, Blocks: usable, Ranges: spec.ranges(), Filtered: true}
	return errors.Join(n.bridge.SetCluster(addresses),
		n.deleteStaleFlows(local), n.deleteUntranslatedFlows(clashes), n.deleteRedirectedFlows(),
		n.deleteForwardedFlows(m), spec.checkRanges(), ipv6Err)
}

func (n *Network) deleteForwardedFlows(m machine) error {
	err := n.rules.forwards.deleteStaleFlows(n.forwarded, unix.AF_INET, m.prefixes())
	if err == nil {
		n.forwarded = n.rules.forwards
	}
	return err
}

// markStale adds ErrStaleRules to err if the node has joined the cluster network.
func markStale(err error, joined bool) error {
	if joined {
		return fmt.Errorf("%w: %w", ErrStaleRules, err)
	}
	return err
}

func (n *Network) layout(m machine) layout {
	l := layout{address: n.spec.Address, machine: n.spec.Address, bridge: n.bridge.Name(), partial: n.spec.Partial}
	if a := n.spec.Machine; m.hasAddress(a) && !a.IsLoopback() {
		l.machine = a
	}
	l.shared, l.timeouts = n.spec.Machine.IsLoopback(), canSetTimeouts()
	if n.canMatchSockets() {
		l.cgroupLevel = uint32(strings.Count(n.cgroup, "/"))
	}
	return l
}

func (n *Network) restrictedCgroups() map[string]uint64 {
	ids := map[string]uint64{}
	for _, r := range n.spec.Restrictions {
		if !filepath.IsLocal(r.Container) { // this also skips an empty container ID
			continue
		}
		for _, parent := range state.ParentCgroups(n.cgroup) {
			if id := cgroupID(filepath.Join(parent, r.Container)); id != 0 {
				ids[r.Container] = id
			}
		}
	}
	return ids
}

func (n *Network) restrictedAddresses() map[string]netip.Addr {
	var containers []string
	for _, r := range n.spec.Restrictions {
		containers = append(containers, r.Container)
	}
	for _, e := range n.spec.Egress {
		containers = append(containers, e.Containers...)
	}
	addresses := map[string]netip.Addr{}
	for _, id := range containers {
		if lease, ok := n.bridge.LeaseOf(id); ok {
			addresses[id] = lease.Address.Addr()
		}
	}
	return addresses
}

func (n *Network) writeRules(local localTasks, clashes []netip.Prefix) error {
	spec := n.spec
	rules := &ruleset{
		layout: local.layout, contents: buildContents(spec, local, n.cgroups), egress: spec.egressLists(),
		forwards: n.ipv4Forwards(local),
		networks: map[string][]netip.Prefix{
			rangeSet: spec.ranges(), vipRangeSet: spec.VIPRanges, blockSet: spec.Blocks, clashSet: clashes,
		},
	}
	if err := rules.write(n.rules); err != nil {
		n.rules = nil
		return err
	}
	n.rules = rules
	if rules.replacedTable { // flows may have begun while the rules were missing
		n.knownVIPs, n.knewAllVIPs = nil, false
	}
	return nil
}

func (n *Network) configureDevice(link netlink.Link, m machine, clashes []netip.Prefix) error {
	if err := bringUp(link); err != nil {
		return err
	}
	if err := setAddress(link, n.spec.Address, m); err != nil {
		return err
	}
	return setRoutes(m.routes, wantedRoutes(n.spec, link.Attrs().Index, clashes))
}

func (n *Network) deleteStaleFlows(local localTasks) error {
	current := newUDPBackends(n.spec, local)
	if n.udp == nil || current.invalidates(n.udp) {
		if err := (staleFlows{old: n.udp, current: current, vipRanges: n.spec.VIPRanges}).delete(); err != nil {
			return err
		}
	}
	n.udp = current
	return nil
}

// unconfigure takes the node out of the cluster network. The node keeps ownership of the tunnel device.
func (n *Network) unconfigure(link netlink.Link, m machine) error {
	n.rules, n.udp, n.configured = nil, nil, false
	return errors.Join(n.bridge.SetCluster(bridge.Cluster{}), n.removeIPv6(), unconfigure(link, m))
}
