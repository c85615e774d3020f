package bridge

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/firewall"
	"muster/isolate/network/netns"
)

// Config configures a Bridge. Name is required.
type Config struct {
	Name   string       // name of the device and the nftables table; at most 15 bytes, unique per node
	Subnet netip.Prefix // IPv4 subnet for containers (default: a subnet that the machine does not use)
	Shared bool         // admit the containers of the machine's other nodes

	DockerRules bool // keep an exception for the bridge in Docker's firewall
}

// Lease is a container's address and host ports on the bridge.
type Lease struct {
	Address netip.Prefix // the container's address; the prefix length is 32 in the cluster network
	// The node's cluster network address; set only if the container is in that network.
	Gateway netip.Addr `json:",omitzero"`
	Link    string     // name of the host's end of the veth pair
	Ports   []Port     // host ports that are mapped to the container
	// Subnet is a block of the cluster network that is routed via Address. Most containers have none.
	Subnet netip.Prefix `json:",omitzero"`
	// NoLinkLocal keeps the container from connecting to allowlist.LinkLocal, except for DNS queries over IPv4.
	NoLinkLocal bool `json:",omitempty"`
	// Updatable lets UpdateNoLinkLocal change the lease. A container that 0.7.0 has started lacks it, and keeps its access.
	Updatable bool `json:",omitempty"`
}

// Routed reports whether the container's address is in the cluster network, rather than in the bridge's private subnet.
func (l Lease) Routed() bool { return l.Gateway.IsValid() }

var (
	// ErrPortUnavailable means that a host port cannot be mapped. The wrapping error gives the port and the reason.
	ErrPortUnavailable = errors.New("host port is not free")
	// ErrPortLeased means that a host port is leased to another container, which may be about to exit. It wraps
	// ErrPortUnavailable.
	ErrPortLeased = fmt.Errorf("%w", ErrPortUnavailable)
	// ErrNoFreeAddress means that no address is free.
	ErrNoFreeAddress = errors.New("no address is free")
)

// Bridge allocates addresses and host ports to containers, and connects the containers to the bridge. It is safe for
// concurrent use. Its mutex also protects the kernel's configuration, so it is held during most netlink calls.
type Bridge struct {
	cfg    Config
	log    *slog.Logger
	docker *firewall.DockerRules

	releases chan struct{} // holds an element for each Release that is deleting a device

	mu     sync.Mutex
	leases map[string]Lease // by container ID
	// The bridge's private subnet; set by the first lease in that subnet and cleared when the bridge is removed.
	subnet       netip.Prefix
	last         netip.Addr // most recently allocated address in the subnet
	cluster      Cluster
	lastRouted   netip.Addr // most recently allocated address in the cluster network
	rulesWritten bool       // this process has written the nftables rules
	warned       bool       // the firewall warning has been logged

	reserved       []netip.Addr          // see SetReserved
	awaitingSubnet map[string]bool       // IDs of the containers that wait for a free block
	attached       map[string]attachment // the connected containers, by ID
	guarded        []guardedDevice       // as of the last write of the IPv4 table
	unfiltered     bool                  // the result of lacksFilters for that write

	ipv6        bool         // see SetIPv6
	ipv6Transit *ipv6Transit // as of the last write of the IPv6 table
}

// New returns a Bridge that starts with the given leases, keyed by container ID. It changes nothing on the machine.
func New(cfg Config, leases map[string]Lease, log *slog.Logger) *Bridge {
	b := &Bridge{cfg: cfg, log: log, leases: make(map[string]Lease, len(leases)), awaitingSubnet: map[string]bool{}}
	b.attached, b.releases = map[string]attachment{}, make(chan struct{}, maxConcurrentReleases)
	docker := firewall.DockerConfig{Bridge: cfg.Name, Tunnel: TunnelDevice, Enabled: cfg.DockerRules}
	b.docker = firewall.NewDockerRules(docker, len(leases) > 0)
	for id, l := range leases {
		b.leases[id] = l
		last := &b.lastRouted
		if !l.Routed() {
			b.subnet, last = l.Address.Masked(), &b.last
		}
		if last.Less(l.Address.Addr()) {
			*last = l.Address.Addr()
		}
	}
	return b
}

// Name returns the name of the bridge device.
func (b *Bridge) Name() string { return b.cfg.Name }

// Leases returns the current leases, in no particular order.
func (b *Bridge) Leases() []Lease {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Values(b.leases))
}

// LeaseOf returns the lease of a container, if it has one.
func (b *Bridge) LeaseOf(id string) (Lease, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l, ok := b.leases[id]
	return l, ok
}

// RemoveOrphans removes devices and rules that belong to no lease. A crash can leave them behind. It also finds out
// whether an earlier daemon has given the containers IPv6.
func (b *Bridge) RemoveOrphans() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ipv6 = b.ipv6Table().HasRules(guardChain)
	err := b.sweepPorts()
	if len(b.leases) == 0 {
		err = errors.Join(err, b.remove())
	}
	return err
}

// sweepPorts removes the devices attached to the bridge that belong to no lease.
func (b *Bridge) sweepPorts() error {
	ours := make(map[string]bool, len(b.leases))
	for _, l := range b.leases {
		ours[l.Link] = true
	}
	bridge, err := netlink.LinkByName(b.cfg.Name)
	if isLinkNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("bridge %s: %w", b.cfg.Name, err)
	}
	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list devices: %w", err)
	}
	for _, l := range links {
		if l.Attrs().MasterIndex == bridge.Attrs().Index && !ours[l.Attrs().Name] {
			err = errors.Join(err, deleteLink(l.Attrs().Name))
		}
	}
	return err
}

// Lease allocates host ports and an address in the bridge's subnet to a container, or returns its existing lease. The
// caller must persist the lease before calling Connect, so that it can be released after a crash.
func (b *Bridge) Lease(id, link string, ports []Port) (Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l, ok := b.leases[id]; ok {
		return l, nil
	}
	if err := b.checkPortsFree(ports); err != nil {
		return Lease{}, err
	}
	if !b.subnet.IsValid() {
		if err := b.claimSubnet(); err != nil {
			return Lease{}, err
		}
	}
	addr, ok := b.nextAddress([]netip.Prefix{b.subnet}, b.last)
	if !ok {
		return Lease{}, fmt.Errorf("network %s: %w: %d containers hold addresses", b.subnet, ErrNoFreeAddress, len(b.leases))
	}
	l := Lease{Address: netip.PrefixFrom(addr, b.subnet.Bits()), Link: link, Ports: ports}
	b.leases[id], b.last = l, addr
	return l, nil
}

// claimSubnet chooses the subnet and creates the bridge, under a lock that excludes other nodes on this machine.
func (b *Bridge) claimSubnet() error {
	unlock, err := netns.Lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.deleteSubnetAddress(); err != nil { // an existing bridge may have a different subnet
		return err
	}
	if b.subnet, err = chooseSubnet(b.cfg.Subnet); err != nil {
		return err
	}
	b.rulesWritten = false
	if _, err = b.ensureDevice(); err != nil {
		b.subnet = netip.Prefix{}
	}
	return err
}

// nextAddress returns the first free address after last in the given networks, wrapping around at the end. This reuses
// addresses as late as possible, because peers may still associate an address with its previous container. In each
// network, the network address, the first host address and the broadcast address are never returned.
func (b *Bridge) nextAddress(networks []netip.Prefix, last netip.Addr) (next netip.Addr, ok bool) {
	used := make(map[netip.Addr]bool, len(b.leases))
	for _, l := range b.leases {
		used[l.Address.Addr()] = true
	}
	var reclaimable netip.Addr
	for _, a := range slices.Backward(b.reserved) {
		if !used[a] && containsAddress(networks, a) {
			reclaimable = a
		}
		used[a] = true
	}
	for _, p := range slices.SortedFunc(slices.Values(networks), netip.Prefix.Compare) {
		for a := p.Addr().Next().Next(); p.Contains(a.Next()); a = a.Next() {
			switch {
			case used[a]:
			case last.Less(a):
				return a, true
			case !next.IsValid():
				next = a
			}
		}
	}
	next = cmp.Or(next, reclaimable)
	return next, next.IsValid()
}

func containsAddress(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// Gateway returns the address at which a container can reach the host.
func Gateway(l Lease) netip.Addr {
	if l.Routed() {
		return l.Gateway
	}
	return l.Address.Masked().Addr().Next()
}

// Connect attaches a container's network namespace to the bridge. device is the name of the new interface inside the
// container. The container must have a lease. A repeated call recreates the interface.
func (b *Bridge) Connect(id, namespace, device string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	lease, ok := b.leases[id]
	if !ok {
		return fmt.Errorf("container %s has no address", id)
	}
	unlock, err := netns.Lock()
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.checkOtherNodes(lease.Ports); err != nil {
		return err
	}
	bridge, err := b.ensureDevice()
	if err != nil {
		return err
	}
	if err := b.addRules(lease); err != nil {
		return err
	}
	if len(b.attached) == 0 { // afterwards, the checks maintain both
		if err := b.checkForwarding(repairNow); err != nil {
			return err
		}
		if err := b.docker.Add(); err != nil { // the checks report it as a fault
			b.log.Warn("failed to add rules to Docker's firewall; containers may have no connectivity", "err", err)
		}
	}
	if err := b.attachVeth(bridge, id, namespace, device); err != nil {
		return fmt.Errorf("connect to bridge %s: %w", b.cfg.Name, err)
	}
	b.attached[id] = attachment{namespace, device}
	if err := b.checkIPv6(repairNow); err != nil {
		b.log.Warn("failed to set up IPv6; the container starts with IPv4 only", "container_id", id, "err", err)
	}
	if err := deleteUDPFlows(lease); err != nil {
		b.log.Warn("failed to delete conntrack entries; existing UDP clients may not reach the container",
			"container_id", id, "err", err)
	}
	b.warnOfFirewalls()
	return nil
}
