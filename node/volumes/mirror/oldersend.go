package mirror

import (
	"context"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// Send serves the tree in the open directory root to a Receiver, until the Receiver closes the connection.
func Send(ctx context.Context, c io.ReadWriter, root *os.File) error {
	s := &sender{wire: newWire(c), root: root, copied: index{}, stableAge: stableAge}
	return s.run(ctx)
}

type sender struct {
	*wire
	root      *os.File
	blockSize int64
	copied    index // what the receiver has
	stableAge time.Duration

	indexBudget int64 // see recordCopy
	counted     bool
}

func (s *sender) run(ctx context.Context) (err error) {
	defer func() {
		if err != nil {
			_ = s.sendNow(message{Error: err.Error()}) // fails if the connection is the cause
		}
	}()
	bytes, err := tree.Usage(ctx, s.root)
	if err != nil {
		return err
	}
	s.blockSize = blockSizeFor(bytes)
	s.hashBytes = hashAllowance(bytes, s.blockSize)
	s.indexBudget = indexSlack + s.hashBytes
	for err = s.sendNow(message{Hello: &hello{s.blockSize, bytes}}); err == nil; {
		var m message
		switch m, err = s.receive(); {
		case err == io.EOF:
			return nil
		case err != nil:
		case m.Has != nil:
			err = s.recordCopy(ctx, m.Has)
		case m.Pass:
			err = s.sendPass(ctx)
		default:
			err = errProtocol
		}
	}
	return err
}

func (s *sender) sendPass(ctx context.Context) error {
	next := make(index, len(s.copied))
	err := tree.Walk(ctx, s.root, func(found *tree.WalkEntry) (err error) {
		f, old := &file{Entry: found.Entry}, s.copied[found.Path]
		next[f.Path] = f
		delete(s.copied, f.Path)
		switch {
		case f.Type() == unix.S_IFREG:
			return s.sendFile(ctx, found, f, old)
		case old != nil && old.Equal(&f.Entry) && f.Type() != unix.S_IFDIR && f.Link == "":
			return nil
		}
		// Directories and hard links are always sent, because changes to other entries affect them.
		return s.send(message{Make: &f.Entry})
	})
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(s.copied)) {
		if err := s.send(message{Remove: path}); err != nil {
			return err
		}
	}
	s.copied = next
	return s.sendNow(message{End: &end{next.digest()}})
}

// sendFile sends the differences between a regular file and its copy old, which may be nil. It fills in f.
func (s *sender) sendFile(ctx context.Context, found *tree.WalkEntry, f, old *file) (err error) {
	if old != nil && old.stable && old.inode == found.Inode && old.changed == found.Changed && old.Equal(&f.Entry) {
		*f = *old
		return nil
	}
	if old != nil && old.Link != "" { // the copy must no longer share its content with another file
		if err := s.send(message{Remove: f.Path}); err != nil {
			return err
		}
	}
	var content *os.File
	if f.Size > 0 {
		if content, err = found.Open(); err != nil {
			return err
		}
		defer content.Close()
	}
	f.stable, f.inode, f.changed = isStable(found, content, s.stableAge), found.Inode, found.Changed
	d := difference{sender: s, file: f}
	if old != nil {
		d.old, f.Blocks = old.Blocks, make([]block, 0, len(old.Blocks))
	}
	if old == nil || !old.Equal(&f.Entry) {
		if err := d.announce(); err != nil {
			return err
		}
	}
	if err := readChunks(ctx, content, f.Size, s.blockSize, d.sendChunk); err != nil {
		return err
	}
	return d.zeroBefore((f.Size-1)/s.blockSize + 1)
}

// difference sends the changed blocks of one file.
type difference struct {
	*sender
	file      *file
	old       []block // blocks of the copy that have not been compared yet
	announced bool
}

func (d *difference) announce() error {
	if d.announced {
		return nil
	}
	d.announced = true
	return d.send(message{Make: &d.file.Entry})
}

// zeroBefore clears the remaining blocks of the copy that precede the given block number.
func (d *difference) zeroBefore(number int64) error {
	if len(d.old) == 0 || d.old[0].Number >= number || d.old[0].Number*d.blockSize >= d.file.Size {
		return nil
	}
	from, to := d.old[0].Number*d.blockSize, int64(0)
	for ; len(d.old) > 0 && d.old[0].Number < number; d.old = d.old[1:] {
		to = min((d.old[0].Number+1)*d.blockSize, d.file.Size)
	}
	if err := d.announce(); err != nil {
		return err
	}
	return d.send(message{Zero: &extent{from, to - from}})
}

// sendChunk sends each run of changed blocks as one message.
func (d *difference) sendChunk(c *chunk) error {
	d.file.Blocks = append(d.file.Blocks, c.blocks...)
	var runs []extent
	for _, b := range c.blocks {
		if err := d.zeroBefore(b.Number); err != nil {
			return err
		}
		if len(d.old) > 0 && d.old[0].Number == b.Number {
			same := d.old[0] == b
			if d.old = d.old[1:]; same {
				continue
			}
		}
		offset := b.Number * d.blockSize
		if n := len(runs); n == 0 || runs[n-1].Offset+runs[n-1].Length != offset {
			runs = append(runs, extent{Offset: offset})
		}
		runs[len(runs)-1].Length += min(d.blockSize, d.file.Size-offset)
	}
	for _, run := range runs {
		if err := d.announce(); err != nil {
			return err
		}
		if err := d.send(message{Write: &run}); err != nil {
			return err
		}
		if _, err := d.out.Write(c.data[run.Offset-c.offset:][:run.Length]); err != nil {
			return err
		}
	}
	return nil
}
