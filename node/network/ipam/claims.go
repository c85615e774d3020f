package ipam

import (
	"cmp"
	"slices"

	"muster/node/netmap"
	"muster/node/network/sets"
)

// A node's site and host name depend on other nodes, for example on whether one of them has the same address. While its
// entry is derived, a node claims values for such subjects, and reads what all nodes have claimed. When the result of a
// read changes, only its readers are derived again. This terminates, because a claim depends only on reads of the kinds
// that are listed before its own.

type subjectKind uint8

// The comments give the subject, and the values that are claimed for it.
const (
	lanRouters      subjectKind = iota // a LAN: the NAT addresses from behind which it is reported
	trustedName                        // a name or host name of a trusted member: only ""
	confinedName                       // a name: the confined members that have it
	siteOrigins                        // a site: the first origin of each node
	trustedOrigin                      // a site and an origin that is known to belong to it: only ""
	trustedMachine                     // a site and an address: the trusted nodes that have it
	verifiedMachine                    // the same, including the verified confined nodes
)

type subject struct {
	kind         subjectKind
	pass         uint8 // see separateDuplicate
	name, detail string
}

type claim struct {
	subject
	value string
}

// claimTable holds the claims and reads of all nodes.
type claimTable struct {
	counts  sets.Counts[claim]
	values  sets.Multi[subject, string]
	readers sets.Multi[subject, netmap.NodeID]
	byNode  map[netmap.NodeID]*derivation
	stale   sets.Set[netmap.NodeID] // the nodes to derive again
}

func newClaimTable() claimTable {
	return claimTable{
		counts: sets.Counts[claim]{}, values: sets.Multi[subject, string]{},
		readers: sets.Multi[subject, netmap.NodeID]{}, byNode: map[netmap.NodeID]*derivation{},
	}
}

// derivation records the claims and reads of one node.
type derivation struct {
	table  *claimTable
	id     netmap.NodeID
	claims []claim
	reads  []subject
}

// derive replaces a node's claims and reads with those that f makes.
func (t *claimTable) derive(id netmap.NodeID, f func(*derivation) *netmap.Node) *netmap.Node {
	old, d := cmp.Or(t.byNode[id], &derivation{}), &derivation{table: t, id: id}
	for _, s := range old.reads {
		t.readers.Remove(s, id)
	}
	n := f(d)
	for _, c := range old.claims { // last, so that an unchanged claim affects no reader
		t.countClaim(c, -1)
	}
	t.byNode[id] = d
	if len(d.claims)+len(d.reads) == 0 {
		delete(t.byNode, id)
	}
	return n
}

func (t *claimTable) countClaim(c claim, n int) {
	if !t.counts.Add(c, n) {
		return
	}
	before := t.values[c.subject].Len()
	if n > 0 {
		t.values.Add(c.subject, c.value)
	} else {
		t.values.Remove(c.subject, c.value)
	}
	if min(before, before+n) < 2 || c.kind == confinedName {
		t.stale.AddAll(t.readers[c.subject])
	}
}

func (d *derivation) claim(s subject, value string) {
	d.claims = append(d.claims, claim{s, value})
	d.table.countClaim(claim{s, value}, 1)
}

// countValues returns the number of different values that are claimed for a subject, but at most 2.
func (d *derivation) countValues(s subject) int {
	d.reads = append(d.reads, s)
	d.table.readers.Add(s, d.id)
	return min(d.table.values[s].Len(), 2)
}

// namesAnotherMember reports whether the name that a confined node reports belongs to another member.
func (d *derivation) namesAnotherMember(name string) bool {
	confined := nameSubject(confinedName, name)
	return d.countValues(nameSubject(trustedName, name)) > 0 ||
		d.countValues(confined) > 0 && slices.Max(d.table.values[confined].Items()) != string(d.id)
}

func nameSubject(kind subjectKind, name string) subject {
	return subject{kind: kind, name: netmap.FoldName(name)}
}
