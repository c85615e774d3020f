package mirror

import (
	"context"
	"errors"

	"muster/node/volumes/tree"
)

var errIndexSize = errors.New("the copy has far more entries than its source: cancel the move and start it again")

// recordCopy adds a file of the receiver to the index. It counts the source's entries only if there are very many.
func (s *sender) recordCopy(ctx context.Context, f *file) error {
	s.copied[f.Path] = f
	if s.indexBudget -= costOf(&f.Entry) + blockCost*int64(len(f.Blocks)); s.indexBudget < 0 && !s.counted {
		s.counted = true
		if err := tree.Walk(ctx, s.root, func(found *tree.WalkEntry) error {
			s.indexBudget += 2 * costOf(&found.Entry)
			return nil
		}); err != nil {
			return err
		}
	}
	if s.indexBudget < 0 {
		return errIndexSize
	}
	return nil
}

// LimitMemory limits the index to a quarter of the machine's memory. A verification holds two indexes.
func (r *Receiver) LimitMemory() (err error) {
	r.maxIndex, err = indexLimit()
	return err
}

func (x index) cost() (total int64) {
	for _, f := range x {
		total += costOf(&f.Entry) + blockCost*int64(len(f.Blocks))
	}
	return total
}

// charge adds the memory that a message needs to the pass's estimate.
func (p *pass) charge(m message) error {
	p.indexCost += blockCost // for an extent or a partial block
	if m.Write != nil {
		p.indexCost += blockCost * (m.Write.Length / p.blockSize) // write rejects an invalid length
	}
	if m.Make != nil {
		cost := costOf(m.Make)
		if old := p.copied[m.Make.Path]; old != nil {
			cost = max(0, cost-costOf(&old.Entry))
		}
		p.indexCost += cost
	}
	if p.maxIndex > 0 && p.indexCost > p.maxIndex {
		return ErrTreeSize
	}
	return nil
}
