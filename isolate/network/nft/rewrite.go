package nft

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Write sets the content of the table to what fill adds. It uses Rewrite. If that fails, for example because an earlier
// release or another program has given a chain a different hook, it uses Replace and calls fill again.
func (t Table) Write(fill func(*Transaction)) error {
	tx := t.Rewrite()
	if fill(tx); tx.Commit() == nil {
		return nil
	}
	tx = t.Replace()
	fill(tx)
	return tx.Commit()
}

// Rewrite is like Replace, but keeps the chains that have a hook, without their rules. Each packet therefore meets
// either the old or the new rules of such a chain. With Replace, a packet can pass the new chain just before the commit
// and the old one just after it, and find both empty. Commit deletes the chains that were not added again. Timeout
// policies keep their values, so a changed policy needs a new name.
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
		tx.conn.DelSet(s)
	}
	chains, err := tx.conn.ListChainsOfTableFamily(t.Family)
	tx.fail(err)
	for _, c := range chains {
		if c.Table.Name == t.Name && c.Hooknum == nil {
			tx.conn.DelChain(c)
		} else if c.Table.Name == t.Name {
			tx.obsolete = append(tx.obsolete, c)
		}
	}
	tx.messages += len(sets) + len(chains)
	return tx
}
