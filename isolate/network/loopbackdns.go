package network

import (
	"net/netip"
	"os"
	"path/filepath"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
	"muster/isolate/network/nft"
)

// NamespacePath returns the path at which a container's network namespace is mounted. dir is Config.Dir.
func NamespacePath(dir, container string) string {
	return containerDir(filepath.Join(dir, container)).namespace()
}

// RedirectDNS makes a name server available at a loopback address in a container's network namespace. It is idempotent.
// The kernel translates the queries, so no process is involved, and the container can still bind port 53.
func RedirectDNS(namespace string, loopback, server netip.Addr) error {
	const dnsPort = 53
	local := netip.MustParsePrefix("127.0.0.0/8")
	redirect := func(protocol byte) nft.Rule {
		return nft.All(nft.Destination.Is(loopback.AsSlice()...), nft.Protocol.Is(protocol),
			nft.DestinationPort.Is(0, dnsPort), nft.DNAT(server))
	}
	return netns.Do(namespace, func() error {
		err := nft.Table{Family: nftables.TableFamilyIPv4, Name: "muster-dns"}.Write(func(tx *nft.Transaction) {
			// With route_localnet, the kernel no longer drops these packets itself.
			tx.AddChain(nft.Filter("guard", nftables.ChainHookPrerouting, nft.PriorityRaw,
				nft.All(nft.InputDevice.Named("lo"), nft.Accept),
				nft.All(nft.Destination.Within(local), nft.Drop),
				nft.All(nft.Source.Within(local), nft.Drop)))
			tx.AddChain(nft.NAT("query", nftables.ChainHookOutput, nft.PriorityDNAT,
				redirect(unix.IPPROTO_UDP), redirect(unix.IPPROTO_TCP)))
			tx.AddChain(nft.NAT("leaving", nftables.ChainHookPostrouting, nft.PrioritySNAT,
				nft.All(nft.Source.Within(local), nft.Destination.Is(server.AsSlice()...), nft.Masquerade)))
		})
		if err != nil {
			return err
		}
		// A query is routed to the server while it still has a loopback address as its source.
		return os.WriteFile("/proc/sys/net/ipv4/conf/all/route_localnet", []byte("1"), 0)
	})
}
