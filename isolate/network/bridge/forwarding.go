package bridge

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"muster/isolate/network/nft"
	"muster/isolate/reconcile"
)

// devicePrefix starts the names of the tunnel device and of the bridges of all nodes on the machine.
const devicePrefix = "muster"

// forContainersOnly is the value with which muster enables an interface's forwarding sysctl. The kernel treats it like
// 1. It marks the interface as one that must forward only to containers. The mark outlives the daemon and the nftables
// rules, and disappears when another program enables forwarding for its own use.
// Linux: net/ipv4/devinet.c, devinet_sysctl_forward and inet_forward_change.
const forContainersOnly = "2"

func forwardingKey(device string) string { return "net/ipv4/conf/" + device + "/forwarding" }

// guardedDevice is an interface of the machine that forwards only to containers.
type guardedDevice struct {
	name     string
	isBridge bool
}

func (b *Bridge) isMusterDevice(name string) bool {
	return name == b.cfg.Name || strings.HasPrefix(name, devicePrefix)
}

// readForwarding returns the interfaces on which forwarding has to be enabled, and those that need the guard.
func (b *Bridge) readForwarding() (disabled []string, guarded []guardedDevice, err error) {
	links, linksErr := retryDump(netlink.LinkList)
	addresses, err := listAddresses(nil)
	if err := errors.Join(linksErr, err); err != nil {
		return nil, nil, fmt.Errorf("list interfaces: %w", err)
	}
	for _, link := range links {
		a := link.Attrs()
		own := a.Name == b.cfg.Name || a.Name == TunnelDevice
		if a.Flags&net.FlagLoopback != 0 || !own && b.isMusterDevice(a.Name) {
			continue
		}
		value, err := readSysctl(forwardingKey(a.Name))
		if err != nil {
			return nil, nil, err
		}
		hasAddress := slices.ContainsFunc(addresses, func(ip netlink.Addr) bool { return ip.LinkIndex == a.Index })
		isUplink := a.MasterIndex == 0 && a.Flags&net.FlagUp != 0 && link.Type() != "veth" // it may be unnumbered
		if value == "0" && (own || hasAddress || isUplink) {
			disabled, value = append(disabled, a.Name), forContainersOnly
		}
		if value == forContainersOnly && !own {
			guarded = append(guarded, guardedDevice{a.Name, link.Type() == "bridge"})
		}
	}
	return disabled, guarded, nil
}

// checkForwarding lets the machine forward the packets of containers, and no others that it did not forward before. It
// leaves net.ipv4.ip_forward alone, which would make the machine a router between all of its networks.
func (b *Bridge) checkForwarding(fix reconcile.Fix) error {
	disabled, guarded, err := b.readForwarding()
	if err != nil || len(disabled) == 0 && slices.Equal(guarded, b.guarded) {
		return err
	}
	drift := "the interfaces that forward only to containers have changed"
	if len(disabled) > 0 {
		drift = fmt.Sprintf("sysctl net.ipv4.conf.%s.forwarding is 0", disabled[0])
	}
	return fix(drift, func() error {
		if err := b.writeTable(); err != nil { // install the guard first
			return err
		}
		for _, name := range disabled {
			if b.isMusterDevice(name) || slices.ContainsFunc(b.guarded, func(d guardedDevice) bool { return d.name == name }) {
				err = errors.Join(err, ignoreMissing(sysctl(forwardingKey(name), forContainersOnly)))
			}
		}
		return err
	})
}

// transitChain drops the packets that the machine would not forward without muster, unless they are for a container.
func (b *Bridge) transitChain(guarded []guardedDevice) nft.Chain {
	rules := []nft.Rule{
		nft.All(nft.OutputDevice.Named(b.cfg.Name), nft.Accept),
		nft.All(nft.OutputDevice.HasPrefix(devicePrefix+"-"), nft.Accept), // the bridges of other nodes
	}
	for _, d := range guarded {
		from := nft.InputDevice.Named(d.name)
		if d.isBridge { // with br_netfilter, the frames that a bridge switches pass this hook too
			from = nft.All(from, nft.OutputDevice.NotNamed(d.name))
		}
		rules = append(rules, nft.All(from, nft.Drop))
	}
	return nft.Filter("no_transit", nftables.ChainHookForward, nft.PriorityFilter, rules...)
}

// disableForwarding undoes checkForwarding, unless another node on the machine still has a bridge.
func (b *Bridge) disableForwarding() error {
	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return fmt.Errorf("list interfaces: %w", err)
	}
	if slices.ContainsFunc(links, func(l netlink.Link) bool { return l.Type() == "bridge" && b.isMusterDevice(l.Attrs().Name) }) {
		return nil
	}
	for _, l := range links {
		key := forwardingKey(l.Attrs().Name)
		value, err := readSysctl(key)
		if value == forContainersOnly {
			err = ignoreMissing(sysctl(key, "0"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readSysctl returns "" if the setting does not exist, for example because its device has just been removed.
func readSysctl(key string) (string, error) {
	value, err := os.ReadFile("/proc/sys/" + key)
	return strings.TrimSpace(string(value)), ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// listAddresses returns the IPv4 addresses of a device, or of all devices if link is nil.
func listAddresses(link netlink.Link) ([]netlink.Addr, error) {
	return retryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_V4) })
}

const dumpRetries = 20

// retryDump repeats a listing that the kernel has interrupted because of a concurrent change.
func retryDump[T any](list func() (T, error)) (T, error) {
	for retries := dumpRetries; ; retries-- {
		if all, err := list(); retries == 0 || !errors.Is(err, netlink.ErrDumpInterrupted) {
			return all, err
		}
	}
}
