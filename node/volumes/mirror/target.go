package mirror

import (
	"context"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"muster/node/volumes/tree"
)

// Replica is the standby copy of one tree.
type Replica struct {
	Root *os.File
	// Admit is called before an entry is journaled or created, and can reject it.
	Admit func(*tree.Entry) error
	// CheckSpace is called before the tree grows by up to the given number of bytes.
	CheckSpace func(bytes int64) error
	// Cost estimates the memory for listing the tree, which is limited as in a move. A pass updates it.
	Cost int64
	// Digests summarize the tree. A pass updates them.
	Digests
}

// Target receives one pass from a Source, which it does not trust. Call Connect, and then either Fill or Record.
type Target struct {
	Replicas []*Replica
	// Received counts the bytes of file content. Missing estimates their total for Fill. Both may be read concurrently.
	Received, Missing atomic.Int64
	// Interrupted is the journal of an earlier pass, whose data Record need not receive again. It may be nil.
	Interrupted io.ReaderAt
	// Temporary is for replicas on the source's node. Nothing is compressed, and Fill neither syncs them nor reads their
	// content back.
	Temporary bool
	// ListFiles, if set, calls WriteFileList for the nth replica, without a previous list. That verifies the replica, so
	// Fill reads it again only if ListFiles fails.
	ListFiles func(n int) error

	expander expander
	journal  *frameWriter
	differs  bool // the comparison has found other content than the last pass has left
	in       *frameReader
	out      *frameWriter
	offer    offer
	commit   commit
	maxCost  int64
}

// Connect requests a pass. has is the ID of the pass that the replicas contain, or "".
func (t *Target) Connect(c io.ReadWriter, has, pass string) (_ Origin, err error) {
	t.in, t.out = newFrameReader(c), newFrameWriter(c)
	if t.maxCost, err = indexLimit(); err == nil {
		err = t.out.sendJSON(requestFrame, request{has, pass, !t.Temporary, t.Interrupted != nil})
	}
	if err == nil {
		err = t.in.readJSON(offerFrame, &t.offer)
	}
	if err == nil && (t.offer.Compare && len(t.offer.Usage) != len(t.Replicas) || !t.offer.Compare && has == "" ||
		t.offer.Resume && t.Interrupted == nil) {
		err = errProtocol
	}
	if !t.offer.Compare {
		t.offer.Usage = nil
	}
	t.in.expand = t.expander.expand
	return t.offer.Origin, err
}

// Frozen returns for how long the pass has frozen the source.
func (t *Target) Frozen() time.Duration { return max(t.commit.Frozen, 0) }

// SourceUsage returns the bytes in each tree of the source, or nil if the pass needs no comparison of all data.
func (t *Target) SourceUsage() []int64 { return t.offer.Usage }

// Compares reports whether the pass compares all content of the replicas with the source.
func (t *Target) Compares() bool { return t.offer.Compare }

// FoundDamage reports whether that comparison has found the replicas to differ from their digests.
func (t *Target) FoundDamage() bool { return t.differs }

// sendIndex hashes the replicas and the interrupted journal, as far as the source needs that.
func (t *Target) sendIndex(ctx context.Context) error {
	if t.offer.Compare {
		for _, r := range t.Replicas {
			if err := t.sendRecords(ctx, r); err != nil {
				return err
			}
		}
	}
	if err := t.out.out.Flush(); err != nil || !t.offer.Resume {
		return err
	}
	t.expander.received = scanJournal(ctx, t.Interrupted)
	return t.expander.received.sendKeys(t.out)
}

func (t *Target) sendRecords(ctx context.Context, r *Replica) error {
	expected, content := r.Digests, uint64(emptyContent)
	if err := r.walk(ctx, func(found *tree.WalkEntry) error {
		if err := entryRecord(found.Entry, stamp{}).writeTo(t.out); err != nil {
			return err
		}
		return hashContent(ctx, found, func(chunk record) error {
			content += chunk.digest()
			return chunk.writeTo(t.out)
		})
	}); err != nil {
		return err
	}
	t.differs = t.differs || expected.Content != 0 && expected != Digests{r.Metadata, content}
	return t.out.write(endFrame, nil)
}

func (r *Replica) walk(ctx context.Context, visit func(*tree.WalkEntry) error) error {
	r.Cost = 0
	var d metadataDigest
	defer func() { r.Metadata = d.sum }()
	return tree.Walk(ctx, r.Root, func(found *tree.WalkEntry) error {
		r.Cost += costOf(&found.Entry)
		d.add(found.Entry)
		return visit(found)
	})
}

func (r *Replica) verify(ctx context.Context, digest uint64) error {
	err := r.walk(ctx, func(*tree.WalkEntry) error { return nil })
	if err == nil && r.Metadata != digest {
		return ErrMismatch
	}
	return err
}

// receiveRound checks the changes of a round, and passes them to use.
func (t *Target) receiveRound(r *Replica, use func(change) error) error {
	return t.in.readChanges(func(c change) error {
		if t.Received.Add(int64(len(c.data))); c.entry != nil {
			if r.Cost += costOf(c.entry); r.Cost > t.maxCost {
				return ErrTreeSize
			}
			if err := r.Admit(c.entry); err != nil {
				return err
			}
		}
		return use(c)
	})
}

// Fill writes a pass directly to the replicas, syncs them, and reads the changes back. If it has compared all data, it
// reads all of it back. After an error they are inconsistent, but another Fill does not transfer their data again.
func (t *Target) Fill(ctx context.Context) (err error) {
	for n, total := range t.offer.Usage {
		present, err := tree.Usage(ctx, t.Replicas[n].Root)
		if err == nil && total > present {
			t.Missing.Add(total - present)
			err = t.Replicas[n].CheckSpace(total - present)
		}
		if err != nil {
			return err
		}
	}
	if err := t.sendIndex(ctx); err != nil {
		return err
	}
	if t.commit, err = t.in.readRounds(len(t.Replicas), func(n int) error {
		a := newApplier(t.Replicas[n])
		defer a.close()
		a.temporary = t.Temporary
		if err := t.receiveRound(t.Replicas[n], a.apply); err != nil {
			return err
		}
		if err := a.leave(tree.Root); err != nil || t.offer.Compare {
			return err
		}
		return a.Sync() // the pass before has synced the rest
	}); err != nil {
		return err
	}
	if err := t.commit.verify(ctx, t.Replicas); err != nil {
		return err
	}
	if slices.ContainsFunc(t.Replicas, func(r *Replica) bool { return r.Cost > t.maxCost }) {
		return ErrTreeSize
	}
	if t.Temporary || !t.offer.Compare {
		return nil
	}
	for n, r := range t.Replicas {
		if err := (tree.Writer{Root: r.Root}).SyncAll(); err != nil {
			return err
		}
		if t.ListFiles != nil && t.ListFiles(n) == nil {
			continue
		}
		if err := r.Verify(ctx, r.Root); err != nil {
			return err
		}
	}
	return nil
}

// Growth is the space that a replica needs for a journal to be applied, in bytes.
type Growth struct {
	Limit    int64 // an upper bound
	Estimate int64 // by the source
}

// Record writes a pass to a journal, which begins with the caller's header as JSON. It does not modify the replicas.
// If the pass has no changes, it writes nothing and returns nil. The error is ErrMismatch if something else has
// modified a replica, so that the changes do not apply to it.
func (t *Target) Record(ctx context.Context, journal io.Writer, header any) (growth []Growth, err error) {
	if err := t.sendIndex(ctx); err != nil {
		return nil, err
	}
	w := newFrameWriter(journal)
	t.journal = w
	t.commit, err = t.in.readRounds(len(t.Replicas), func(n int) error {
		if growth == nil {
			growth = make([]Growth, len(t.Replicas))
			if err := w.sendJSON(headerFrame, header); err != nil {
				return err
			}
		}
		if err := w.write(roundFrame, appendNumbers(nil, int64(n))); err != nil {
			return err
		}
		if err := t.receiveRound(t.Replicas[n], func(c change) error {
			growth[n].Limit += c.space()
			return w.write(c.kind, c.payload)
		}); err != nil {
			return err
		}
		return w.write(endFrame, nil)
	})
	if err != nil {
		return nil, err
	}
	if t.expander.received = (receivedBlocks{}); growth == nil { // the blocks that were not reused are outdated
		t.commit.setContents(t.Replicas)
		return nil, nil
	}
	for n, r := range t.Replicas {
		if err := r.verify(ctx, r.Metadata); err != nil {
			return nil, err
		}
		growth[n].Estimate = min(t.commit.Growth[n], growth[n].Limit)
	}
	return growth, w.sendJSON(commitFrame, t.commit)
}

// SaveReceived follows a Record that has failed. If that has begun a journal, SaveReceived adds the rest of the received
// data to it, including that in Interrupted. The journal can then be the Interrupted of the next pass.
func (t *Target) SaveReceived() error {
	if t.journal == nil || t.journal.offset == 0 {
		return nil
	}
	if err := t.expander.received.saveRest(t.journal); err != nil {
		return err
	}
	return t.journal.out.Flush()
}
