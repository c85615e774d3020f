package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/bridge"
)

// Network is the kernel's part of the cluster network on this node. It is safe for concurrent use.
type Network struct {
	bridge          *bridge.Bridge
	dir             string // identifies the node; see Claim
	cgroup          string // the parent of the containers' cgroups
	canMatchSockets func() bool

	// applyMu guards kernel state, so it is held across netlink calls.
	applyMu sync.Mutex
	spec    Spec
	cgroups cgroupIDs   // as of the last attempt to write the rules
	rules   *ruleset    // nil if the table's content is unknown
	udp     udpBackends // those that existing flows lead to; nil if unknown

	mu           sync.Mutex
	status       Status
	needs        Needs
	needsChanged chan struct{}
}

// Status describes the result of the last Apply.
type Status struct {
	Address netip.Addr     `json:"address,omitzero"`  // the node's address; invalid unless it is configured
	Clashes []netip.Prefix `json:"clashes,omitempty"` // the site's own networks that hide cluster addresses
	VIPs    int            `json:"vips"`
	// PortsOnly means that the kernel cannot identify the sockets of tasks. Other nodes then reach tasks in the host's
	// network only at Spec.TaskPorts.
	PortsOnly bool   `json:"ports_only,omitempty"`
	Error     string `json:"error,omitempty"`
}

// Needs holds what the leader must know to choose the node's addresses.
type Needs struct {
	Blocks int            // the number of /24 blocks that the node should have in total
	Routed []netip.Prefix // see the function Routed
}

const (
	addressesPerBlock = 253
	spareAddresses    = 64 // another block is needed when fewer addresses are free
)

// New returns the Network of the node that owns dir. Its containers are on b, and their cgroups are below cgroup. New
// changes nothing on the machine.
func New(b *bridge.Bridge, dir, cgroup string) *Network {
	return &Network{
		bridge: b, dir: dir, cgroup: filepath.Join("/", cgroup), canMatchSockets: sync.OnceValue(canMatchSockets),
		needsChanged: make(chan struct{}),
	}
}

// Status returns the result of the last Apply.
func (n *Network) Status() Status {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status
}

// Needs returns the node's needs as of the last Apply, and a channel that is closed when they change.
func (n *Network) Needs() (Needs, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.needs.Blocks == 0 {
		routed, _ := Routed() // Apply repeats this and reports a failure
		n.needs = Needs{Blocks: 1, Routed: routed}
	}
	return n.needs, n.needsChanged
}

func (n *Network) updateNeeds(routed []netip.Prefix, leases []bridge.Lease) {
	wanted := spareAddresses
	for _, l := range leases {
		if l.Routed() {
			wanted++
		}
	}
	blocks := (wanted + addressesPerBlock - 1) / addressesPerBlock
	n.mu.Lock()
	defer n.mu.Unlock()
	if blocks != n.needs.Blocks || !slices.Equal(routed, n.needs.Routed) {
		close(n.needsChanged)
		n.needs, n.needsChanged = Needs{Blocks: blocks, Routed: routed}, make(chan struct{})
	}
}

// Apply makes the kernel match spec, and repairs whatever other software has removed. It changes nothing that is
// already right. The caller must not modify spec afterwards.
func (n *Network) Apply(spec Spec) error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	n.spec = spec
	return n.applyAndRecord()
}

// RefreshCgroups must be called after a container or a companion process has started. The first one creates the cgroups
// by which the rules identify the sockets of tasks.
func (n *Network) RefreshCgroups() error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if !n.spec.Address.IsValid() || readCgroupIDs(n.cgroup) == n.cgroups {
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
	n.cgroups = readCgroupIDs(n.cgroup)
	m, err := inspectMachine()
	if err != nil {
		return err
	}
	n.updateNeeds(m.routed, leases)
	link, err := claimDevice(n.dir)
	if err != nil {
		return err
	}
	if !spec.Address.IsValid() {
		return n.unconfigure(link, m)
	}
	if err := spec.check(); err != nil {
		return err
	}
	clashes := Clashes(m.routed, spec.ranges())
	status.Clashes = clashes
	if i := slices.IndexFunc(clashes, func(p netip.Prefix) bool { return p.Contains(spec.Address) }); i >= 0 {
		// The address may belong to a machine at the site, such as its router.
		err := fmt.Errorf("the node's address %s is in %s, which this machine already routes", spec.Address, clashes[i])
		return errors.Join(err, n.unconfigure(link, m))
	}
	// The filters come first, so that the tunnel never runs without them.
	local := newLocalTasks(n.layout(m), leases, n.restrictedCgroups())
	if err := n.writeRules(local, clashes); err != nil {
		return err
	}
	if err := n.configureDevice(link, m, clashes); err != nil {
		return err
	}
	status.Address, status.VIPs, status.PortsOnly = spec.Address, len(spec.VIPs), local.cgroupLevel == 0
	usable := slices.DeleteFunc(slices.Clone(spec.Blocks), func(p netip.Prefix) bool {
		return slices.ContainsFunc(clashes, p.Overlaps)
	})
	return errors.Join(
		n.bridge.SetCluster(bridge.Cluster{Gateway: spec.Address, Blocks: usable, Ranges: spec.ranges()}),
		n.bridge.Restore(), n.deleteStaleFlows(local))
}

func (n *Network) layout(m machine) layout {
	l := layout{address: n.spec.Address, machine: n.spec.Address, bridge: n.bridge.Name()}
	if a := n.spec.Machine; m.hasAddress(a) && !a.IsLoopback() {
		l.machine = a
	}
	if n.canMatchSockets() {
		l.cgroupLevel = uint32(strings.Count(n.cgroup, "/"))
	}
	return l
}

func (n *Network) restrictedCgroups() map[string]uint64 {
	ids := map[string]uint64{}
	for _, r := range n.spec.Restrictions {
		if !filepath.IsLocal(r.Container) { // which includes ""
			continue
		}
		if id := cgroupID(filepath.Join(n.cgroup, r.Container)); id != 0 {
			ids[r.Container] = id
		}
	}
	return ids
}

func (n *Network) writeRules(local localTasks, clashes []netip.Prefix) error {
	spec := n.spec
	rules := &ruleset{
		layout: local.layout, contents: buildContents(spec, local, n.cgroups),
		networks: map[string][]netip.Prefix{
			rangeSet: spec.ranges(), vipRangeSet: spec.VIPRanges, blockSet: spec.Blocks, clashSet: clashes,
		},
	}
	if err := rules.write(n.rules); err != nil {
		n.rules = nil
		return err
	}
	n.rules = rules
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

// unconfigure takes the node out of the cluster network, but keeps its claim.
func (n *Network) unconfigure(link netlink.Link, m machine) error {
	n.rules, n.udp = nil, nil
	return errors.Join(n.bridge.SetCluster(bridge.Cluster{}), unconfigure(link, m), n.bridge.Restore())
}
