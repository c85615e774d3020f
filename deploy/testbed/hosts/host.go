package hosts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
)

// Host is a simulated machine, implemented as a network namespace.
type Host struct {
	Name      string // also used as the name of its veth device, so at most 15 bytes
	Namespace string // file that keeps the namespace alive

	holder *exec.Cmd // keeps the mount and UTS namespaces alive between Boot and PowerOff
}

// New creates an unconnected host and stores its namespace file in dir.
func New(dir, name string) (*Host, error) {
	h := &Host{Name: name, Namespace: filepath.Join(dir, name+".net")}
	if err := netns.Create(h.Namespace, func() error { return SetLinkUp("lo", "") }); err != nil {
		return nil, fmt.Errorf("host %s: %w", name, err)
	}
	return h, nil
}

// Release releases the namespace. The kernel destroys it once no process uses it.
func (h *Host) Release() error { return netns.Release(h.Namespace) }

// Do runs a function in the host's network namespace, on the calling goroutine. A nil Host is the caller's namespace.
func (h *Host) Do(do func() error) error {
	if h == nil {
		return do()
	}
	return netns.Do(h.Namespace, do)
}

// SetLinkUp brings up a device in the calling thread's network namespace. It assigns the address cidr unless that is
// empty.
func SetLinkUp(device, cidr string) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return fmt.Errorf("%s: %w", device, err)
	}
	if cidr != "" {
		addr, err := netlink.ParseAddr(cidr)
		if err != nil {
			return err
		}
		if addr.IP.To4() == nil {
			addr.Flags = unix.IFA_F_NODAD // skip duplicate address detection, so the address is usable immediately
		}
		if err := netlink.AddrAdd(link, addr); err != nil {
			return fmt.Errorf("%s: %w", device, err)
		}
	}
	return netlink.LinkSetUp(link)
}

// Bridge creates a bridge in the calling thread's network namespace.
func Bridge(name, cidr string) error {
	// A bridge without its own MAC address takes the lowest one of its ports, so a new port could invalidate ARP caches.
	mac := binary.BigEndian.AppendUint32(net.HardwareAddr{2, 0}, rand.Uint32())
	if err := netlink.LinkAdd(&netlink.Bridge{Name: name, HardwareAddr: mac}); err != nil {
		return fmt.Errorf("bridge %s: %w", name, err)
	}
	return SetLinkUp(name, cidr)
}

// ConnectToBridge connects the host to a bridge, through a new device with the address cidr. The bridge is on the host
// given by at, or in the caller's namespace if at is nil. If via is not empty, it becomes the host's default gateway.
func (h *Host) ConnectToBridge(device, cidr, via string, at *Host, bridge string) error {
	err := at.Do(func() error { return h.cable(device, bridge) })
	if err == nil {
		err = h.Do(func() error {
			if err := SetLinkUp(device, cidr); err != nil || via == "" {
				return err
			}
			return netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(via)})
		})
	}
	if err != nil {
		return fmt.Errorf("plug %s: %w", h.Name, err)
	}
	return nil
}

// SetGateway adds a default route.
func (h *Host) SetGateway(via string) error {
	return h.Do(func() error { return netlink.RouteAdd(&netlink.Route{Gw: net.ParseIP(via)}) })
}

func (h *Host) cable(device, bridge string) error {
	ns, err := vnetns.GetFromPath(h.Namespace)
	if err != nil {
		return err
	}
	defer ns.Close()
	on, err := netlink.LinkByName(bridge)
	if err != nil {
		return err
	}
	pair := netlink.NewVeth(netlink.LinkAttrs{Name: h.Name, MasterIndex: on.Attrs().Index})
	pair.PeerName, pair.PeerNamespace = device, netlink.NsFd(int(ns))
	if err := netlink.LinkAdd(pair); err != nil {
		return err
	}
	return SetLinkUp(h.Name, "")
}

// SetAddress replaces the addresses of a device with cidr.
func (h *Host) SetAddress(device, cidr string) error {
	err := h.Do(func() error {
		link, err := netlink.LinkByName(device)
		if err != nil {
			return err
		}
		old, err := netlink.AddrList(link, netlink.FAMILY_V4)
		if err != nil {
			return err
		}
		for _, a := range old {
			err = errors.Join(err, netlink.AddrDel(link, &a))
		}
		return errors.Join(err, SetLinkUp(device, cidr))
	})
	if err != nil {
		return fmt.Errorf("add an address to %s: %w", h.Name, err)
	}
	return nil
}
