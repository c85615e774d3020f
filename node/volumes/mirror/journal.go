package mirror

import (
	"context"
	"io"
	"math"

	"muster/node/volumes/tree"
)

// change is a decoded frame of a round.
type change struct {
	kind    byte
	payload []byte
	entry   *tree.Entry
	extent  extent
	data    []byte
}

// space returns the most disk space that a change needs.
func (c change) space() int64 {
	switch c.kind {
	case makeFrame:
		return int64(len(c.payload)) + pageSize
	case writeFrame:
		return (c.extent.Length + pageSize - 1) / pageSize * pageSize
	}
	return 0
}

// readChanges reads the rest of a round.
func (r *frameReader) readChanges(use func(change) error) error {
	return r.readUntilEnd(func(kind byte, payload []byte) error {
		c, f := change{kind: kind, payload: payload}, fields{rest: payload}
		switch kind {
		case removeFrame:
		case makeFrame:
			c.entry = f.entry()
		case writeFrame:
			c.extent.Offset = f.number()
			c.extent.Length, c.data = int64(len(f.rest)), f.rest
		case zeroFrame:
			c.extent = extent{f.number(), f.number()}
		default:
			f.fail()
		}
		if f.err != nil || c.extent.Offset%blockSize != 0 || c.extent.Length > chunkSize {
			return ErrDamaged
		}
		return use(c)
	})
}

// readRounds calls readRound after the first frame of each round, and returns the commit that follows them.
func (r *frameReader) readRounds(trees int, readRound func(tree int) error) (c commit, _ error) {
	for {
		kind, payload, err := r.read()
		if err != nil {
			return c, err
		}
		if kind == commitFrame {
			if decodeJSON(payload, &c) != nil || len(c.Digests) != trees || len(c.Growth) != trees ||
				c.Contents != nil && len(c.Contents) != trees {
				return c, ErrDamaged
			}
			return c, nil
		}
		f := fields{rest: payload}
		n := f.number()
		if kind != roundFrame || f.err != nil || n < 0 || n >= int64(trees) {
			return c, ErrDamaged
		}
		if err := readRound(int(n)); err != nil {
			return c, err
		}
	}
}

// verify checks the metadata of the replicas, and updates their digests.
func (c commit) verify(ctx context.Context, replicas []*Replica) error {
	for n, r := range replicas {
		if err := r.verify(ctx, c.Digests[n]); err != nil {
			return err
		}
	}
	c.setContents(replicas)
	return nil
}

func (c commit) setContents(replicas []*Replica) {
	for n, r := range replicas {
		if r.Content = 0; c.Contents != nil {
			r.Content = c.Contents[n]
		}
	}
}

// applier applies the changes of one round.
type applier struct {
	writer
	replica *Replica
	unread  []writtenExtent
}

func newApplier(r *Replica) *applier {
	return &applier{replica: r, writer: writer{
		tree: tree.Writer{Root: r.Root}, Admit: r.Admit, unsynced: map[string]bool{}, directories: map[string]*tree.Entry{},
		CheckSpace: func() error { return r.CheckSpace(chunkSize) },
	}}
}

func (a *applier) apply(c change) error {
	if c.kind == removeFrame {
		if err := a.readBack(); err != nil {
			return err
		}
		return a.remove(string(c.payload))
	}
	if err := a.replica.CheckSpace(c.space()); err != nil {
		return err
	}
	if c.kind != makeFrame {
		return a.writeExtent(c)
	}
	if err := a.leave(c.entry.Path); err != nil {
		return err
	}
	return a.make(c.entry)
}

// leave verifies the current file. It sets its metadata, and that of the directories that do not contain the next path.
func (a *applier) leave(next string) error {
	if err := a.readBack(); err != nil {
		return err
	}
	if err := a.closeFile(); err != nil {
		return err
	}
	var cost int64
	for at, d := range a.directories {
		if tree.Contains(at, next) {
			cost += costOf(d)
			continue
		}
		delete(a.directories, at)
		a.markUnsynced(at)
		if _, err := a.tree.SetMetadata(d); err != nil {
			return err
		}
	}
	if cost > maxMessage {
		return errMessageSize
	}
	return nil
}

// Journal is a pass that Target.Record has written.
type Journal struct {
	file  io.ReaderAt
	start int64 // offset of the first round
}

// OpenJournal decodes the header of a journal.
func OpenJournal(file io.ReaderAt, header any) (Journal, error) {
	in := Journal{file: file}.framesAt(0)
	err := in.readJSON(headerFrame, header)
	return Journal{file, in.offset}, err
}

func (j Journal) framesAt(offset int64) *frameReader {
	in := newFrameReader(io.NewSectionReader(j.file, offset, math.MaxInt64-offset))
	in.offset = offset
	return in
}

// Apply applies a journal durably, and verifies the written blocks and all metadata. After an interruption, call it
// again with the last offset that checkpoint has stored, or 0. A round must not be repeated once the next one has
// begun.
func (j Journal) Apply(ctx context.Context, replicas []*Replica, offset int64, checkpoint func(int64) error) error {
	in := j.framesAt(max(offset, j.start))
	c, err := in.readRounds(len(replicas), func(n int) error {
		a := newApplier(replicas[n])
		defer a.close()
		// Removals come first, so that the replica never needs space for both a file and its replacement.
		for _, sweep := range []*frameReader{j.framesAt(in.offset), in} {
			if err := sweep.readChanges(func(c change) error {
				if removing := sweep != in; ctx.Err() != nil || removing != (c.kind == removeFrame) {
					return context.Cause(ctx)
				}
				return a.apply(c)
			}); err != nil {
				return err
			}
		}
		if err := a.leave(tree.Root); err != nil {
			return err
		}
		if err := a.Sync(); err != nil {
			return err
		}
		return checkpoint(in.offset)
	})
	if err != nil {
		return err
	}
	return c.verify(ctx, replicas)
}
