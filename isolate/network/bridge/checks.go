package bridge

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"muster/isolate/network/netns"
	"muster/isolate/network/nft"
	"muster/isolate/reconcile"
)

// attachment is the container's end of a veth pair.
type attachment struct{ namespace, device string }

// Adopt includes a container that an earlier daemon has connected in the checks. The arguments are those of Connect.
func (b *Bridge) Adopt(id, namespace, device string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.attached[id] = attachment{namespace, device}
}

// Suspend excludes a container from the checks until the next Connect. The container keeps its lease.
func (b *Bridge) Suspend(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.attached, id)
}

// Checks returns the checks of everything that Connect sets up on the host.
func (b *Bridge) Checks() reconcile.Checks {
	checks := reconcile.Checks{
		reconcile.BridgeRules:     b.checkRules,
		reconcile.LinkRules:       b.checkLinkRules,
		reconcile.BridgeDevice:    b.checkDevice,
		reconcile.BridgeSysctls:   b.checkSysctls,
		reconcile.BridgeAddresses: b.withDevice(b.checkAddresses),
		reconcile.ContainerLinks:  b.withDevice(b.checkLinks),
		reconcile.ContainerRoutes: b.withDevice(b.checkRoutes),
		reconcile.ContainerMTU:    b.withDevice(b.checkMTU),
		reconcile.Forwarding:      b.checkForwarding,
	}
	for name, check := range checks {
		checks[name] = func(fix reconcile.Fix) error {
			b.mu.Lock()
			defer b.mu.Unlock()
			// While the only container restarts, the rules must still guard the interfaces that forward.
			if len(b.attached) == 0 && !b.rulesWritten {
				return nil
			}
			return check(fix)
		}
	}
	maps.Copy(checks, b.docker.Checks()) // they run programs, so they must not hold the bridge's mutex
	return checks
}

// repairNow is the Fix for the initial setup.
func repairNow(_ string, repair func() error) error { return repair() }

func isUp(l netlink.Link) bool { return l.Attrs().Flags&net.FlagUp != 0 }

// withDevice skips a check while the bridge is missing or down, which checkDevice reports.
func (b *Bridge) withDevice(check func(netlink.Link, reconcile.Fix) error) reconcile.Check {
	return func(fix reconcile.Fix) error {
		bridge, err := netlink.LinkByName(b.cfg.Name)
		if isLinkNotFound(err) {
			return nil
		}
		if err != nil || !isUp(bridge) {
			return err
		}
		return check(bridge, fix)
	}
}

func (b *Bridge) checkRules(fix reconcile.Fix) error {
	if !b.rulesWritten {
		return b.restoreRules() // the tables may be those of another release
	}
	if b.unfiltered && !b.lacksFilters(nftables.TableFamilyIPv4) {
		return b.writeTable()
	}
	drift, err := b.table().Diff(b.chains(b.guarded, b.unfiltered), b.countElements(Lease.elements))
	if drift == "" {
		return err
	}
	return fix(drift, b.writeTable)
}

func (b *Bridge) checkLinkRules(fix reconcile.Fix) error {
	elements := b.countElements(Lease.linkElements)
	if len(elements) == 0 {
		return nil
	}
	drift, err := b.linkTable().Diff([]nft.Chain{b.linkChain()}, elements)
	if drift == "" {
		return err
	}
	return fix(drift, b.writeLinkTable)
}

// countElements returns the number of elements that the connected containers need in each set.
func (b *Bridge) countElements(elements func(Lease) []element) map[string]int {
	counts := map[string]int{}
	for id := range b.attached {
		for _, e := range elements(b.leases[id]) {
			counts[e.set]++
		}
	}
	return counts
}

func (b *Bridge) checkDevice(fix reconcile.Fix) error {
	switch link, err := netlink.LinkByName(b.cfg.Name); {
	case len(b.attached) == 0:
	case isLinkNotFound(err):
		return fix("device "+b.cfg.Name+" is missing", func() error {
			_, err := b.ensureDevice()
			return err
		})
	case err != nil:
		return err
	case !isUp(link) || !bytes.Equal(link.Attrs().HardwareAddr, b.mac()):
		return fix("device "+b.cfg.Name+" is down or has another MAC address", func() error {
			// With arp_notify, the kernel announces the address to containers that have cached the other one.
			return errors.Join(sysctl("net/ipv4/conf/"+b.cfg.Name+"/arp_notify", "1"),
				netlink.LinkSetHardwareAddr(link, b.mac()), netlink.LinkSetUp(link))
		})
	}
	return nil
}

func (b *Bridge) checkSysctls(fix reconcile.Fix) (errs error) {
	// Let packets from the host's 127.0.0.1 to a mapped port leave through the bridge. The nftables rules drop packets
	// that containers send to 127.0.0.0/8.
	keys := []string{"net/ipv4/conf/" + b.cfg.Name + "/route_localnet"}
	if !b.ipv6 { // a container could otherwise advertise routes to the host
		keys = append(keys, ipv6Key(b.cfg.Name, "disable_ipv6"))
	}
	for _, key := range keys {
		value, err := readSysctl(key)
		if value == "0" {
			err = fix("sysctl "+strings.ReplaceAll(key, "/", ".")+" is 0", func() error { return sysctl(key, "1") })
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

func (b *Bridge) checkAddresses(bridge netlink.Link, fix reconcile.Fix) error {
	existing, err := netlink.AddrList(bridge, netlink.FAMILY_V4)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	for id := range b.attached {
		l := b.leases[id]
		if want := (netlink.Addr{IPNet: ipNet(netip.PrefixFrom(Gateway(l), l.Address.Bits()))}); !slices.ContainsFunc(existing, want.Equal) {
			existing = append(existing, want)
			drift := fmt.Sprintf("device %s lacks the address %s", b.cfg.Name, want.IPNet)
			err = errors.Join(err, fix(drift, func() error { return netlink.AddrReplace(bridge, &want) }))
		}
	}
	return err
}

func linksByName() (map[string]netlink.Link, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list devices: %w", err)
	}
	byName := make(map[string]netlink.Link, len(links))
	for _, l := range links {
		byName[l.Attrs().Name] = l
	}
	return byName, nil
}

func (b *Bridge) checkLinks(bridge netlink.Link, fix reconcile.Fix) error {
	links, err := linksByName()
	if err != nil {
		return err
	}
	for id, at := range b.attached {
		switch link := links[b.leases[id].Link]; {
		case link == nil && netns.Mounted(at.namespace):
			err = errors.Join(err, fix("the device of container "+id+" is missing", func() error {
				return b.attachVeth(bridge, id, at.namespace, at.device)
			}))
		case link != nil && (!isUp(link) || link.Attrs().MasterIndex != bridge.Attrs().Index):
			err = errors.Join(err, fix("device "+link.Attrs().Name+" is down or detached from the bridge", func() error {
				return errors.Join(netlink.LinkSetMaster(link, bridge), netlink.LinkSetHairpin(link, true), netlink.LinkSetUp(link))
			}))
		}
	}
	return err
}

func (b *Bridge) checkRoutes(bridge netlink.Link, fix reconcile.Fix) error {
	routes, err := netlink.RouteList(bridge, netlink.FAMILY_V4)
	if err != nil {
		return fmt.Errorf("list routes: %w", err)
	}
	existing := make(map[string]bool, len(routes))
	for _, r := range routes {
		existing[r.Dst.String()] = true
	}
	for id := range b.attached {
		l := b.leases[id]
		wanted := hostRoutes(l)
		if !l.Routed() { // the kernel added this route together with the bridge's address
			wanted = []*netlink.Route{{Dst: ipNet(l.Address.Masked()), Scope: netlink.SCOPE_LINK}}
		}
		for _, r := range wanted {
			if to := r.Dst.String(); !existing[to] {
				existing[to], r.LinkIndex, r.Src = true, bridge.Attrs().Index, Gateway(l).AsSlice()
				err = errors.Join(err, fix("the route to "+to+" is missing", func() error { return netlink.RouteAdd(r) }))
			}
		}
	}
	return err
}

// checkMTU makes the bridge and the containers follow the MTU of the uplink. Without an uplink, they keep theirs.
func (b *Bridge) checkMTU(bridge netlink.Link, fix reconcile.Fix) error {
	links, err := linksByName()
	if err != nil {
		return err
	}
	mtu := cmp.Or(uplinkMTU(), bridge.Attrs().MTU)
	drift := func(l netlink.Link) string {
		return fmt.Sprintf("device %s has MTU %d instead of %d", l.Attrs().Name, l.Attrs().MTU, mtu)
	}
	for id, at := range b.attached {
		if link := links[b.leases[id].Link]; link != nil && link.Attrs().MTU != mtu {
			err = errors.Join(err, fix(drift(link), func() error { return at.setMTU(link, mtu) }))
		}
	}
	if err != nil || bridge.Attrs().MTU == mtu {
		return err
	}
	return fix(drift(bridge), func() error { return netlink.LinkSetMTU(bridge, mtu) })
}

// setMTU sets the MTU of both ends of a veth pair.
func (at attachment) setMTU(hostEnd netlink.Link, mtu int) error {
	inside := &netlink.Device{Index: hostEnd.Attrs().ParentIndex}
	if err := netns.Do(at.namespace, func() error { return netlink.LinkSetMTU(inside, mtu) }); err != nil {
		return err
	}
	return netlink.LinkSetMTU(hostEnd, mtu)
}
