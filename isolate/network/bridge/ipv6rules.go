package bridge

import (
	"errors"
	"fmt"
	"os"
	"reflect"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"muster/isolate/network/nft"
	"muster/isolate/reconcile"
)

func (b *Bridge) ipv6Table() nft.Table {
	return nft.Table{Family: nftables.TableFamilyIPv6, Name: b.cfg.Name}
}

func ipv6Key(device, name string) string { return "net/ipv6/conf/" + device + "/" + name }

// ipv6Forwarding is the switch for the whole machine. Before Linux 6.17, IPv6 has none for a single interface.
var ipv6Forwarding = ipv6Key("all", "forwarding")

// ipv6Transit decides which packets the machine forwards.
type ipv6Transit struct {
	open    bool     // another program has enabled forwarding
	bridges []string // with br_netfilter, the frames that they switch pass the forward hook too

	unfiltered bool // see lacksFilters
}

func readIPv6Transit() (t ipv6Transit, enabled bool, err error) {
	value, err := readSysctl(ipv6Forwarding)
	if t.open = value != "0" && value != forContainersOnly; t.open || err != nil {
		return t, true, err
	}
	links, err := retryDump(netlink.LinkList)
	for _, l := range links {
		if l.Type() == "bridge" {
			t.bridges = append(t.bridges, l.Attrs().Name)
		}
	}
	return t, value != "0", err
}

// checkIPv6Rules checks the table, and the forwarding that it guards.
func (b *Bridge) checkIPv6Rules(fix reconcile.Fix) error {
	transit, enabled, err := readIPv6Transit()
	if err != nil {
		return err
	}
	transit.unfiltered = b.lacksFilters(nftables.TableFamilyIPv6)
	chains := b.ipv6Chains(transit)
	write := func() error {
		err := b.ipv6Table().Write(func(tx *nft.Transaction) {
			tx.AddSet(outOfWindow(nftables.TypeIP6Addr))
			for _, c := range chains {
				tx.AddChain(c)
			}
		})
		if err == nil {
			b.ipv6Transit = &transit
		}
		return err
	}
	drift := ""
	if !reflect.DeepEqual(b.ipv6Transit, &transit) {
		err = write()
	} else if drift, err = b.ipv6Table().Diff(chains, nil); drift != "" {
		err = fix(drift, write)
	}
	if err != nil || enabled {
		return err
	}
	return fix("sysctl net.ipv6.conf.all.forwarding is 0", func() error { return setIPv6Forwarding(forContainersOnly) })
}

func (b *Bridge) ipv6Chains(transit ipv6Transit) []nft.Chain {
	fromBridge, toBridge := nft.InputDevice.Named(b.cfg.Name), nft.OutputDevice.Named(b.cfg.Name)
	fromContainer := nft.IPv6Source.Within(IPv6Prefix)
	forward := []nft.Rule{
		nft.All(fromBridge, toBridge, nft.Drop), // tasks use IPv4 among themselves
		nft.All(fromBridge, nft.Invalid, nft.Drop),
		nft.All(fromBridge, nft.ClampMSS()),
		nft.All(fromBridge, nft.Accept),
		nft.All(toBridge, nft.Established, nft.Accept),
		nft.All(toBridge, nft.Translated, nft.Accept),
		nft.All(toBridge, nft.Drop),
	}
	if !transit.open {
		for _, name := range transit.bridges {
			forward = append(forward, nft.All(nft.InputDevice.Named(name), nft.OutputDevice.Named(name), nft.Accept))
		}
		forward = append(forward, nft.Drop)
	}
	chains := []nft.Chain{
		nft.Filter(guardChain, nftables.ChainHookPrerouting, nft.PriorityRaw,
			nft.All(nft.IPv6Destination.Within(IPv6Prefix), nft.Drop),
			nft.All(fromBridge, fromContainer, nft.Accept),
			nft.All(fromBridge, nft.Drop),
			nft.All(fromContainer, nft.Drop)),
		nft.NAT("leaving", nftables.ChainHookPostrouting, nft.PrioritySNAT, nft.All(fromContainer, nft.Masquerade)),
		nft.Filter("input", nftables.ChainHookInput, nft.PriorityFilter, recordOutOfWindow(nft.IPv6Source)),
		nft.Filter("output", nftables.ChainHookOutput, nft.PriorityFilter,
			dropOutOfWindowReset(nft.IPv6Destination),
			nft.All(toBridge, nft.Established, nft.Accept),
			nft.All(toBridge, nft.Drop)),
		nft.Filter("forward", nftables.ChainHookForward, nft.PriorityFilter, forward...),
	}
	if transit.unfiltered {
		chains = append(chains, awaitFiltersChain(fromBridge))
	}
	return chains
}

func disableIPv6Forwarding() error {
	if value, err := readSysctl(ipv6Forwarding); value != forContainersOnly {
		return err
	}
	return setIPv6Forwarding("0")
}

// setIPv6Forwarding changes the machine's switch and nothing else. The kernel copies the value to each interface, where
// it means that the machine is a router and ignores router advertisements. It also deletes the default routes that it
// has learned from them, unless accept_ra is 2. Linux: net/ipv6/addrconf.c, addrconf_fixup_forwarding.
func setIPv6Forwarding(value string) (err error) {
	devices, err := os.ReadDir("/proc/sys/net/ipv6/conf")
	if err != nil {
		return fmt.Errorf("list interfaces: %w", err)
	}
	var roles, advertisements [][2]string // the keys and values to restore
	for _, d := range devices {
		if d.Name() == "all" {
			continue
		}
		role, acceptRA := ipv6Key(d.Name(), "forwarding"), ipv6Key(d.Name(), "accept_ra")
		isRouter, roleErr := readSysctl(role)
		accepts, acceptErr := readSysctl(acceptRA)
		roles, err = append(roles, [2]string{role, isRouter}), errors.Join(err, roleErr, acceptErr)
		if accepts == "1" {
			advertisements = append(advertisements, [2]string{acceptRA, accepts})
			err = errors.Join(err, ignoreMissing(sysctl(acceptRA, "2")))
		}
	}
	restore := advertisements
	if err == nil {
		restore, err = append(roles, advertisements...), sysctl(ipv6Forwarding, value)
	}
	for _, s := range restore {
		err = errors.Join(err, ignoreMissing(sysctl(s[0], s[1])))
	}
	return err
}
