package cluster

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

const timeoutPolicy = "tcp_timeouts"

// tcpTimeouts holds connection tracking timeouts in seconds. By default, the kernel deletes the translation of a
// half-closed connection after a minute of silence, and a later response is lost. kube-proxy also allows an hour, but
// through a sysctl that affects the whole machine.
var tcpTimeouts = expr.CtStatePolicyTimeout{
	expr.CtStateTCPCLOSEWAIT:   3600,
	expr.CtStateTCPESTABLISHED: 5 * 24 * 3600, // the kernel's default; the library's is shorter
}

// timeoutChains returns the chains that apply tcpTimeouts to connections to cluster addresses.
func (l layout) timeoutChains() []nft.Chain {
	if !l.timeouts {
		return nil
	}
	rule := nft.All(nft.Protocol.Is(unix.IPPROTO_TCP), nft.In(rangeSet, nft.Destination), nft.UseTimeouts(timeoutPolicy))
	// These are NAT chains, so that only the first packet of a connection passes through them.
	return []nft.Chain{
		nft.NAT("arriving_timeouts", nftables.ChainHookPrerouting, nft.PriorityDNAT+2*before, rule),
		nft.NAT("host_timeouts", nftables.ChainHookOutput, nft.PriorityDNAT+2*before, rule),
	}
}

// canSetTimeouts reports whether the kernel has CONFIG_NF_CONNTRACK_TIMEOUT. The probe includes a rule, because
// referring to a policy needs the separate module nft_objref before Linux 6.2.
var canSetTimeouts = nft.Capability(func() error {
	tx := nft.Table{Family: nftables.TableFamilyIPv4, Name: Device + "-probe"}.Replace()
	tx.AddTCPTimeouts(timeoutPolicy, tcpTimeouts)
	tx.AddChain(nft.Chain{Name: "probe", Rules: []nft.Rule{nft.UseTimeouts(timeoutPolicy)}})
	return tx.Probe()
})
