package mirror

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// Either side may be a compromised node, so the memory that it can make the other side use is limited. Sizes are in
// bytes.
const (
	maxMessage = 16 << 20  // without the hashes of blocks
	indexSlack = 256 << 20 // for entries that the tree no longer has
	entryCost  = 256
	blockCost  = 32
)

var (
	errMessageSize = errors.New("a message from the other node is too large")
	errIndexSize   = errors.New("the copy has far more entries than its source: cancel the move and start it again")
)

// costOf estimates the memory for an entry in an index.
func costOf(e *tree.Entry) int64 {
	cost := entryCost + len(e.Path) + len(e.Link) + len(e.Target)
	for name, value := range e.Xattrs {
		cost += entryCost + len(name) + len(value)
	}
	return int64(cost)
}

// hashAllowance returns the memory for the hashes of a tree with the given disk usage, which may be compressed.
func hashAllowance(bytes, blockSize int64) int64 { return 4 * blockCost * (bytes / blockSize) }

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

// ErrTreeSize means that the index of a copy would exceed the Receiver's memory limit.
var ErrTreeSize = errors.New("the volume has too many files for the node's memory: choose a node with more memory")

// LimitMemory limits the index to a quarter of the machine's memory. A verification holds two indexes.
func (r *Receiver) LimitMemory() (err error) {
	r.maxIndex, err = indexLimit()
	return err
}

func indexLimit() (int64, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, os.NewSyscallError("sysinfo", err)
	}
	return int64(info.Totalram) * int64(info.Unit) / 4, nil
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
