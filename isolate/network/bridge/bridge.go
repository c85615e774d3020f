package bridge

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/netns"
)

// Config of a Bridge. Name is required.
type Config struct {
	Name   string       // of the device and of the nftables table, at most 15 bytes; one per node
	Subnet netip.Prefix // of the containers, IPv4 [one that no route or address of the machine uses]
}

// Lease is what a container has of the network.
type Lease struct {
	Address netip.Prefix // with the subnet's length
	Link    string       // the host's end of its pair of devices
	Ports   []Port       // of the host that lead to it
}

// Port is one of the host that leads to one of a container.
type Port struct {
	Protocol  string // tcp or udp
	Host      uint16
	Container uint16
}

func (p Port) String() string { return fmt.Sprintf("%d/%s", p.Host, p.Protocol) }

var (
	// ErrPort: a host port cannot be mapped; the text says which and why.
	ErrPort = errors.New("host port is not free")
	// ErrLeased is ErrPort for a port of another container, which may be about to end.
	ErrLeased = fmt.Errorf("%w", ErrPort)
	// ErrFull: no address is left.
	ErrFull = errors.New("no address is free")
)

// Bridge hands out leases and connects containers. It is safe for concurrent use.
// Its lock is held over a few netlink messages: what it guards is the kernel's.
type Bridge struct {
	cfg Config
	log *slog.Logger

	mu     sync.Mutex
	leases map[string]Lease // by container
	subnet netip.Prefix     // valid while there are leases
	last   netip.Addr       // that was handed out: the next one comes after it
	ruled  bool             // this process has written the rules
	told   bool             // what blocks containers was told
}

// New returns a bridge for containers that have leases already, by their ID. It
// changes nothing on the machine.
func New(cfg Config, leases map[string]Lease, log *slog.Logger) *Bridge {
	b := &Bridge{cfg: cfg, log: log, leases: make(map[string]Lease, len(leases))}
	for id, l := range leases {
		b.leases[id] = l
		b.subnet = l.Address.Masked()
		if b.last.Less(l.Address.Addr()) {
			b.last = l.Address.Addr()
		}
	}
	return b
}

// Sweep removes what a process that died has left without a lease.
func (b *Bridge) Sweep() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.sweepPorts()
	if len(b.leases) == 0 {
		err = errors.Join(err, b.remove())
	}
	return err
}

// sweepPorts removes the devices at the bridge that are no lease's.
func (b *Bridge) sweepPorts() error {
	ours := make(map[string]bool, len(b.leases))
	for _, l := range b.leases {
		ours[l.Link] = true
	}
	bridge, err := netlink.LinkByName(b.cfg.Name)
	if missing(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("bridge %s: %w", b.cfg.Name, err)
	}
	links, err := netlink.LinkList()
	if err != nil {
		return fmt.Errorf("list devices: %w", err)
	}
	for _, l := range links {
		if l.Attrs().MasterIndex == bridge.Attrs().Index && !ours[l.Attrs().Name] {
			err = errors.Join(err, unplug(l.Attrs().Name))
		}
	}
	return err
}

// Lease gives a container an address and host ports. One that has a lease keeps it.
// It is to be written down before Connect, so that Release can follow whatever happens.
func (b *Bridge) Lease(id, link string, ports []Port) (Lease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if l, ok := b.leases[id]; ok {
		return l, nil
	}
	if err := b.free(ports); err != nil {
		return Lease{}, err
	}
	if len(b.leases) == 0 {
		if err := b.begin(); err != nil {
			return Lease{}, err
		}
	}
	addr, err := b.address()
	if err != nil {
		return Lease{}, err
	}
	l := Lease{Address: netip.PrefixFrom(addr, b.subnet.Bits()), Link: link, Ports: ports}
	b.leases[id], b.last = l, addr
	return l, nil
}

// begin chooses the subnet and takes it, while no other node of this machine does.
func (b *Bridge) begin() error {
	unlock, err := netns.Alone()
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.remove(); err != nil { // it may have another subnet
		return err
	}
	if b.subnet, err = choose(b.cfg.Subnet); err != nil {
		return err
	}
	_, err = b.device()
	return err
}

// address is the next free one. An address is used again as late as can be: others
// may still remember who had it.
func (b *Bridge) address() (netip.Addr, error) {
	used := map[netip.Addr]bool{b.gateway(): true}
	for _, l := range b.leases {
		used[l.Address.Addr()] = true
	}
	first := b.gateway()
	next := b.last
	if !b.subnet.Contains(next) {
		next = first
	}
	for range 1 << (32 - b.subnet.Bits()) {
		next = next.Next()
		if !b.subnet.Contains(next) || !b.subnet.Contains(next.Next()) { // the last one is for broadcasts
			next = first
		}
		if !used[next] {
			return next, nil
		}
	}
	return netip.Addr{}, fmt.Errorf("network %s: %w: %d containers have one", b.subnet, ErrFull, len(b.leases))
}

// Gateway is the machine's own address in the subnet of a lease.
func Gateway(l Lease) netip.Addr { return l.Address.Masked().Addr().Next() }

// gateway is the machine's own address in the subnet.
func (b *Bridge) gateway() netip.Addr { return b.subnet.Addr().Next() }

// Connect joins the network namespace of a container that has a lease to the bridge
// by a device of this name in it. Done again, it begins anew.
func (b *Bridge) Connect(id, namespace, device string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	lease, ok := b.leases[id]
	if !ok {
		return fmt.Errorf("container %s has no address", id)
	}
	unlock, err := netns.Alone()
	if err != nil {
		return err
	}
	defer unlock()
	if err := b.unmapped(lease.Ports); err != nil {
		return err
	}
	bridge, err := b.device()
	if err != nil {
		return err
	}
	if err := b.rules(lease.Ports, lease.Address.Addr()); err != nil {
		return err
	}
	if err := plug(bridge, id, lease, namespace, device, b.gateway()); err != nil {
		return fmt.Errorf("connect to bridge %s: %w", b.cfg.Name, err)
	}
	if err := deleteUDPFlows(lease); err != nil {
		b.log.Warn("UDP clients that are already sending may not reach the container", "container_id", id, "err", err)
	}
	b.warn()
	return nil
}

// Release takes a container off the network, and the network off the machine when
// it was the last one. One without a lease is no error.
func (b *Bridge) Release(id string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	lease, ok := b.leases[id]
	if !ok {
		return nil
	}
	if err := errors.Join(b.unmap(lease), unplug(lease.Link)); err != nil {
		return err
	}
	if len(b.leases) == 1 {
		if err := b.remove(); err != nil {
			return err
		}
	}
	delete(b.leases, id)
	return nil
}

// remove takes the network off the machine.
func (b *Bridge) remove() error {
	b.ruled = false
	return errors.Join(unplug(b.cfg.Name), b.unruled())
}
