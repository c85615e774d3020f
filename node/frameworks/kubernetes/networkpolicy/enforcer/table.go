package enforcer

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
	"muster/isolate/network/nft"
	"muster/node/frameworks/kubernetes/networkpolicy"
)

var table = nft.Table{Family: nftables.TableFamilyIPv4, Name: "muster-network-policy"}

const sourceChain = "check-source"

// writeTable installs a ruleset atomically, or removes the table if it is nil. The filters run after kube-proxy has
// chosen a Service's backend, and before it masquerades the client.
func writeTable(r *networkpolicy.Ruleset) error {
	if r == nil {
		return table.Delete()
	}
	tx := table.Rewrite()
	addSets(tx, r.PodSets, func(m netip.AddrPort) []byte { return m.Addr().AsSlice() }, nftables.TypeIPAddr)
	addSets(tx, r.PortSets, func(m netip.AddrPort) []byte { return nft.Key(m.Addr().AsSlice(), nft.Port(m.Port())) },
		nftables.TypeIPAddr, nftables.TypeInetService)
	direction{"egress", nft.Source, nft.Destination}.addChains(tx, r.Egress)
	direction{"ingress", nft.Destination, nft.Source}.addChains(tx, r.Ingress)
	direction{"group-egress", nft.Source, nft.Destination}.addChains(tx, r.GroupEgress)
	direction{"group-ingress", nft.Destination, nft.Source}.addChains(tx, r.GroupIngress)

	var dns []nft.Rule
	for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
		dns = append(dns, nft.All(nft.Protocol.Is(protocol), nft.DestinationPort.Is(nft.Port(53)...), nft.Goto("egress")))
	}
	tx.AddChain(nft.Filter("input-dns", nftables.ChainHookInput, nft.PriorityFilter, dns...))
	tx.AddChain(nft.Filter(sourceChain, nftables.ChainHookPrerouting, nft.PriorityRaw,
		nft.All(nft.InputDevice.NotNamed("lo"), nft.FromWrongDevice, nft.Drop)))
	return tx.Commit()
}

func addSets(
	tx *nft.Transaction, sets map[string][]netip.AddrPort, key func(netip.AddrPort) []byte, types ...nftables.SetDatatype,
) {
	for name, members := range sets {
		elements := make([]nftables.SetElement, len(members))
		for i, m := range members {
			elements[i].Key = key(m)
		}
		tx.AddSet(nft.Set{Name: name, Key: types})
		tx.AddElements(name, elements...)
	}
}

// direction names the packet fields that hold the isolated pod and its peer.
type direction struct {
	name      string
	pod, peer nft.Field
}

// addChains gives the direction a hook of its own, so that accepting a packet leaves it to the other direction.
func (d direction) addChains(tx *nft.Transaction, f networkpolicy.Filter) {
	policyChain := func(index int) string { return fmt.Sprintf("%s-policy-%d", d.name, index) }
	for i, allows := range f.Policies {
		for _, c := range nft.AcceptChains(policyChain(i), d.peer, allows) {
			tx.AddChain(c)
		}
	}
	dispatch := []nft.Rule{nft.All(nft.Established, nft.Accept)}
	for _, address := range slices.SortedFunc(maps.Keys(f.Isolated), netip.Addr.Compare) {
		name := d.name + "-" + address.String()
		rules := []nft.Rule{nft.All(d.peer.Is(address.AsSlice()...), nft.Accept)} // itself, through a Service
		for _, i := range f.Isolated[address] {
			rules = append(rules, nft.Jump(policyChain(i)))
		}
		tx.AddChain(nft.Chain{Name: name, Rules: append(rules, nft.Drop)})
		dispatch = append(dispatch, nft.All(d.pod.Is(address.AsSlice()...), nft.Goto(name)))
	}
	tx.AddChain(nft.Chain{Name: d.name, Rules: dispatch})
	tx.AddChain(nft.Filter("forward-"+d.name, nftables.ChainHookForward, nft.PriorityFilter, nft.Goto(d.name)))
}

// deleteFlows keeps a new pod from inheriting the established connections of the previous pod with its address.
func deleteFlows(address netip.Addr) error {
	err := conntrack.Delete(conntrack.AnyProtocol, func(f conntrack.Flow) bool {
		return f.Client.Addr() == address || f.Server.Addr() == address
	})
	if err != nil {
		return fmt.Errorf("delete the earlier connections of %s: %w", address, err)
	}
	return nil
}
