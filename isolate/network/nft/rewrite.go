package nft

import (
	"errors"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// Write sets the content of the table to what fill adds. It uses Rewrite. If that fails, for example because another
// program has given a chain a different hook, it uses Replace and calls fill again.
func (t Table) Write(fill func(*Transaction)) error {
	tx := t.Rewrite()
	if fill(tx); tx.Commit() == nil {
		return nil
	}
	tx = t.Replace()
	fill(tx)
	return tx.Commit()
}

// Rewrite is like Replace, but keeps the chains and maps, without their rules and elements. Each packet therefore meets
// either the old or the new rules of a chain. With Replace, a packet can pass the new chain just before the commit and
// the old one just after it, and find both empty. Similarly, a packet that is still in the old rules finds a deleted map
// empty, and is not translated. A deleted set keeps its elements for such a packet.
//
// Commit deletes the chains and maps that were not added again. Timeout policies keep their values, so a changed policy
// needs a new name.
func (t Table) Rewrite() *Transaction {
	tx := t.Begin()
	if tx.err != nil {
		return tx
	}
	tx.conn.AddTable(tx.table)
	if _, err := tx.conn.ListTableOfFamily(t.Name, t.Family); errors.Is(err, unix.ENOENT) {
		return tx
	}
	tx.conn.FlushTable(tx.table)
	sets, err := tx.conn.GetSets(tx.table)
	tx.fail(err)
	for _, s := range sets {
		if s.IsMap && !s.Anonymous && !s.Constant {
			tx.conn.FlushSet(s)
			tx.obsoleteMaps = append(tx.obsoleteMaps, s)
		} else {
			tx.conn.DelSet(s)
		}
	}
	chains, err := tx.conn.ListChainsOfTableFamily(t.Family)
	tx.fail(err)
	for _, c := range chains {
		if c.Table.Name == t.Name {
			tx.obsoleteChains = append(tx.obsoleteChains, c)
		}
	}
	tx.messages += 2*len(sets) + len(chains)
	return tx
}

// reuseMap is called before a set is added. If Rewrite has kept a map with its name but another type, it deletes that.
func (tx *Transaction) reuseMap(next *nftables.Set) {
	i := slices.IndexFunc(tx.obsoleteMaps, func(old *nftables.Set) bool { return old.Name == next.Name })
	if i < 0 {
		return
	}
	if old := tx.obsoleteMaps[i]; !hasSameType(old, next) {
		tx.conn.DelSet(old)
	}
	tx.obsoleteMaps = slices.Delete(tx.obsoleteMaps, i, i+1)
}

func hasSameType(listed, next *nftables.Set) bool {
	if listed.KeyType == nftables.TypeVerdict { // the library lists a verdict map like this, without its real key type
		return next.DataType == nftables.TypeVerdict
	}
	return listed.KeyType.GetNFTMagic() == next.KeyType.GetNFTMagic() &&
		listed.DataType.GetNFTMagic() == next.DataType.GetNFTMagic()
}
