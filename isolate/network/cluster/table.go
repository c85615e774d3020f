package cluster

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"muster/isolate/network/nft"
	"muster/offers/extension/allowlist"
)

var table = nft.Table{Family: nftables.TableFamilyIPv4, Name: Device}

// ruleset is the content of an nftables table.
type ruleset struct {
	layout   layout
	networks map[string][]netip.Prefix // the interval sets, by name
	egress   []allowlist.List
	forwards forwards
	contents contents
	pickers  map[picker]bool // backend-picking chains in the kernel; unused chains stay until the table is replaced

	replacedTable bool // write has replaced the table instead of updating it
}

// write makes the kernel's nftables table match the ruleset. old is the previously written ruleset, or nil if it is
// unknown. If the two differ only in set elements and forwards, write sends just those differences.
func (r *ruleset) write(old *ruleset) error {
	table := r.layout.table()
	if old != nil && old.layout == r.layout && maps.EqualFunc(old.networks, r.networks, slices.Equal) &&
		reflect.DeepEqual(old.egress, r.egress) && table.HasRules(guardChain) {
		r.pickers = old.pickers
		tx := table.Begin()
		r.changeContents(tx, old.contents)
		if !reflect.DeepEqual(old.forwards, r.forwards) {
			for _, c := range r.layout.publishedChains(r.forwards) {
				tx.ReplaceRules(c)
			}
		}
		if tx.Commit() == nil {
			return nil
		}
		// Other software has changed the table, so replace it.
	}
	r.replacedTable = true
	return table.Write(r.fillTable)
}

func (r *ruleset) chains() []nft.Chain {
	return slices.Concat(r.layout.publishedChains(r.forwards), r.layout.chains(), r.layout.egressChains(r.egress))
}

// diff describes a difference between the kernel's table and the ruleset, or returns "".
func (r *ruleset) diff() (string, error) {
	chains, elements := r.chains(), map[string]int{}
	for p := range r.pickers {
		chains = append(chains, p.chain())
	}
	for set, content := range r.contents {
		elements[set] = len(content)
	}
	for set, networks := range r.networks {
		elements[set] = min(len(networks), 1) // adjacent networks may be merged
	}
	return r.layout.table().Diff(chains, elements)
}

func (r *ruleset) fillTable(tx *nft.Transaction) {
	r.pickers = map[picker]bool{}
	address, declare := nftables.TypeIPAddr, declareSets
	if r.layout.ipv6 {
		address, declare = nftables.TypeIP6Addr, declareIPv6Sets
	}
	declare(tx)
	declareAdmittedSet(tx, address)
	if r.layout.timeouts {
		tx.AddTCPTimeouts(timeoutPolicy, tcpTimeouts)
	}
	for name, networks := range r.networks {
		tx.AddElements(name, intervals(networks)...)
	}
	for i := range r.egress {
		tx.AddSet(nft.Set{Name: egressSet(i), Key: []nftables.SetDatatype{address}})
	}
	for _, c := range r.chains() {
		tx.AddChain(c)
	}
	r.changeContents(tx, nil)
}

// changeContents adds operations to the transaction that turn the old set elements into the current elements.
func (r *ruleset) changeContents(tx *nft.Transaction, old contents) {
	for set, elements := range old {
		var removed []nftables.SetElement
		for key := range missingFrom(r.contents[set], elements) {
			removed = append(removed, nftables.SetElement{Key: []byte(key)})
		}
		tx.DeleteElements(set, removed...)
	}
	for set, elements := range r.contents {
		var added []nftables.SetElement
		for key, v := range missingFrom(old[set], elements) {
			e := nftables.SetElement{Key: []byte(key), Val: []byte(v.data)}
			if v.picker.backends > 0 {
				e.VerdictData = &expr.Verdict{Kind: expr.VerdictGoto, Chain: v.picker.name()}
				if !r.pickers[v.picker] {
					tx.AddChain(v.picker.chain())
					r.pickers[v.picker] = true
				}
			}
			added = append(added, e)
		}
		tx.AddElements(set, added...)
	}
}

func (c contents) equal(other contents) bool { return maps.EqualFunc(c, other, maps.Equal) }

// missingFrom returns the elements that the argument other does not contain, or contains with a different value.
func missingFrom(other, elements map[string]value) map[string]value {
	out := map[string]value{}
	for key, v := range elements {
		if o, ok := other[key]; !ok || o != v {
			out[key] = v
		}
	}
	return out
}
