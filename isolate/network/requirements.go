package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/netns"
	"muster/isolate/network/nft"
	"muster/offers/extension/fitness"
)

// Probe returns the first privilege or kernel option that the built-in network needs and this machine lacks. With
// inCluster, it includes the needs of the cluster network. It works in a temporary network namespace, so it changes
// nothing, except that the kernel loads modules. An error means that the result is unknown, as on an overloaded machine.
func Probe(inCluster bool) (faults []fitness.Fault, err error) {
	err = netns.Temporary(func() error {
		var probeErr error
		faults, probeErr = probeNamespace(inCluster)
		return probeErr
	})
	if errors.Is(err, netns.ErrUnsupported) {
		return []fitness.Fault{missingOption("NET_NS", "")}, nil
	}
	return faults, err
}

func probeNamespace(inCluster bool) ([]fitness.Fault, error) {
	if isReadOnly("/proc/sys/net") {
		return []fitness.Fault{{
			Cause:     "/proc/sys is read-only",
			Remedy:    "mount it read-write; if muster runs in a container, make that container privileged",
			Privilege: true,
		}}, nil
	}

	for _, option := range kernelOptions {
		if option.clusterOnly && !inCluster {
			continue
		}
		if faults, err := option.classify(option.try()); len(faults) > 0 || err != nil {
			return faults, err
		}
	}
	return nil, nil
}

func isReadOnly(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Flags&unix.ST_RDONLY != 0
}

// kernelOption is a build option of Linux, with an operation that needs it.
type kernelOption struct {
	name, module string
	clusterOnly  bool // containers outside the cluster network do not need it
	try          func() error
}

// kernelOptions is ordered so that each operation needs only its own option and earlier ones.
var kernelOptions = []kernelOption{
	{name: "BRIDGE", module: "bridge", try: func() error {
		return netlink.LinkAdd(&netlink.Bridge{Name: "probe0"})
	}},
	{name: "VETH", module: "veth", try: func() error {
		return netlink.LinkAdd(&netlink.Veth{Name: "probe1", PeerName: "probe2"})
	}},
	{name: "NF_TABLES", module: "nf_tables", try: tryFilter(nftables.TableFamilyIPv4, nft.Accept)},
	{name: "NFT_CT", module: "nft_ct", try: tryFilter(nftables.TableFamilyIPv4, nft.Established)},
	{name: "NFT_FIB_IPV4", module: "nft_fib_ipv4", try: tryFilter(nftables.TableFamilyIPv4, nft.ToThisHost)},
	{name: "NFT_NAT", module: "nft_nat", try: trySourceNAT(nft.SNAT(netip.AddrFrom4([4]byte{192, 0, 2, 1})))},
	{name: "NFT_MASQ", module: "nft_masq", try: trySourceNAT(nft.Masquerade)},
	{name: "NFT_REJECT", module: "nft_reject_ipv4", clusterOnly: true, try: tryFilter(nftables.TableFamilyIPv4, nft.Reject)},
	{name: "NFT_NUMGEN", module: "nft_numgen", clusterOnly: true, try: tryFilter(nftables.TableFamilyIPv4, nft.OneIn(2))},
	{name: "NF_TABLES_BRIDGE", clusterOnly: true, try: tryFilter(nftables.TableFamilyBridge, nft.Accept)},
}

func tryFilter(family nftables.TableFamily, rule nft.Rule) func() error {
	chain := nft.Filter("probe", nftables.ChainHookInput, nft.PriorityFilter, rule)
	return func() error { return nft.Table{Family: family, Name: "probe"}.Supports(chain) }
}

func trySourceNAT(rule nft.Rule) func() error {
	chain := nft.NAT("probe", nftables.ChainHookPostrouting, nft.PrioritySNAT, rule)
	return func() error { return nft.Table{Family: nftables.TableFamilyIPv4, Name: "probe"}.Supports(chain) }
}

// unsupportedErrors are the kernel's responses to an unknown device type, netlink protocol, table family or expression.
var unsupportedErrors = []error{unix.EOPNOTSUPP, unix.EPROTONOSUPPORT, unix.EAFNOSUPPORT, unix.ENOENT}

// classify converts the result of the option's operation. Only a definite rejection by the kernel is a fault.
func (o kernelOption) classify(err error) ([]fitness.Fault, error) {
	switch {
	case err == nil:
		return nil, nil
	case errors.Is(err, unix.EPERM):
		return []fitness.Fault{{
			Cause:     "muster lacks CAP_NET_ADMIN",
			Remedy:    "start it with all capabilities of root; if it runs in a container, make that container privileged",
			Privilege: true,
		}}, nil
	case slices.ContainsFunc(unsupportedErrors, func(target error) bool { return errors.Is(err, target) }):
		fault := missingOption(o.name, o.module)
		if o.clusterOnly {
			fault.Remedy += ", or set cluster_network to off"
		}
		return []fitness.Fault{fault}, nil
	}
	return nil, fmt.Errorf("test CONFIG_%s: %w", o.name, err)
}

func missingOption(name, module string) fitness.Fault {
	fault := fitness.Fault{Cause: "the kernel lacks CONFIG_" + name, Remedy: "boot a kernel that has it"}
	if module != "" {
		fault.Remedy = "run `modprobe " + module + "`, or " + fault.Remedy
	}
	return fault
}
