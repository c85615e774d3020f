package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// Receiver maintains the copy of a tree that Send serves. After any error, the connection must be closed.
type Receiver struct {
	// Total is the disk usage of the source when the connection was opened, and Present that of the copy, in bytes.
	Total, Present int64
	// Received counts the bytes of file content in all passes. It may be read concurrently.
	Received atomic.Int64
	// Temporary disables early writeback, for a copy that is never synced.
	Temporary bool
	// CheckSpace, if set, can stop the writing of zeros on a file system that cannot punch holes.
	CheckSpace func() error
	// Admit, if set, is called before an entry is created, and can reject it.
	Admit func(*tree.Entry) error

	*wire
	tree      tree.Writer
	blockSize int64
	maxIndex  int64           // in bytes; 0 means no limit
	copied    index           // the copy, as it was read back from the file system
	unsynced  map[string]bool // paths that have changed since the last Sync; nil if there are too many to list
}

// NewReceiver connects to a sender. The copy is in the open directory root, which may hold an earlier copy.
func NewReceiver(ctx context.Context, c io.ReadWriter, root *os.File) (*Receiver, error) {
	r := &Receiver{wire: newWire(c), tree: tree.Writer{Root: root}}
	if err := r.LimitMemory(); err != nil {
		return nil, err
	}
	m, err := r.receive()
	if err != nil {
		return nil, err
	}
	if m.Hello == nil || m.Hello.BlockSize < minBlockSize || chunkSize%m.Hello.BlockSize != 0 {
		return nil, errProtocol
	}
	r.blockSize, r.Total = m.Hello.BlockSize, m.Hello.Bytes
	if r.Present, err = tree.Usage(ctx, root); err != nil {
		return nil, err
	}
	if err := r.readBack(ctx, nil); err != nil {
		return nil, err
	}
	for _, f := range r.copied {
		if err := r.send(message{Has: f}); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// ErrMismatch means that the copy differs from the data that the source has sent.
var ErrMismatch = errors.New("verification failed: the copy differs from the source")

// RunPass brings the copy up to date and verifies it.
func (r *Receiver) RunPass(ctx context.Context) error {
	if err := r.sendNow(message{Pass: true}); err != nil {
		return err
	}
	p := &pass{
		Receiver: r, written: map[string][]extent{}, directories: map[string]*tree.Entry{}, buffer: make([]byte, chunkSize),
		indexCost: r.copied.cost(),
	}
	defer p.close()
	for {
		m, err := r.receive()
		if err == nil {
			err = p.charge(m)
		}
		switch {
		case err != nil:
		case m.Write != nil:
			err = p.write(*m.Write)
		case m.Zero != nil:
			err = p.zero(*m.Zero)
		case m.Make != nil:
			err = p.make(m.Make)
		case m.Remove != "":
			err = p.remove(m.Remove)
		case m.End != nil:
			if err = p.closeFile(); err == nil {
				return p.finish(ctx, m.End)
			}
		default:
			err = errProtocol
		}
		if err != nil {
			return err
		}
	}
}

// maxSyncedSingly is the number of changed paths above which it is faster to flush the whole file system.
const maxSyncedSingly = 200

func (r *Receiver) markUnsynced(at string) {
	if len(r.unsynced) >= maxSyncedSingly {
		r.unsynced = nil
	}
	if r.unsynced != nil {
		r.unsynced[at], r.unsynced[path.Dir(at)] = true, true
	}
}

// Sync makes the copy durable.
func (r *Receiver) Sync() (err error) {
	if r.unsynced == nil {
		err = r.tree.SyncAll()
	}
	for at := range r.unsynced {
		err = errors.Join(err, r.tree.Sync(at))
	}
	r.unsynced = map[string]bool{}
	return err
}

// pass applies the messages of one pass.
type pass struct {
	*Receiver
	written     map[string][]extent    // the modified parts of each regular file
	directories map[string]*tree.Entry // their metadata is set last, because their entries change their times
	buffer      []byte
	indexCost   int64 // see charge

	entry     *tree.Entry // the regular file that is being written
	content   *os.File
	unflushed int64 // bytes written to content since its writeback was last started
}

func (p *pass) make(e *tree.Entry) (err error) {
	if err := p.closeFile(); err != nil {
		return err
	}
	if p.Admit != nil {
		if err := p.Admit(e); err != nil {
			return err
		}
	}
	if err := p.tree.Create(e); err != nil {
		return err
	}
	switch e.Type() {
	case unix.S_IFDIR:
		p.directories[e.Path] = e
		return nil
	case unix.S_IFREG:
		if p.content, err = p.tree.Open(e.Path); err != nil {
			return err
		}
		p.entry, p.unflushed = e, 0
		p.markUnsynced(e.Path)
		if old := p.copied[e.Path]; old != nil && old.Size != e.Size { // the last common block has changed its length
			p.written[e.Path] = append(p.written[e.Path], extent{min(old.Size, e.Size), 1})
		}
		return p.content.Truncate(e.Size)
	}
	if old := p.copied[e.Path]; old == nil || !old.Equal(e) {
		p.markUnsynced(e.Path)
	}
	_, err = p.tree.SetMetadata(e)
	return err
}

// close releases the file that a failed pass has left open.
func (p *pass) close() {
	if p.content != nil {
		p.content.Close()
	}
}

func (p *pass) closeFile() error {
	if p.content == nil {
		return nil
	}
	closeErr := p.content.Close()
	p.content = nil
	_, err := p.tree.SetMetadata(p.entry)
	return errors.Join(closeErr, err)
}

func (p *pass) remove(at string) error {
	delete(p.copied, at)
	p.markUnsynced(path.Dir(at))
	return errors.Join(p.closeFile(), p.tree.Remove(at))
}

// markWritten checks that an extent lies in the current file, and records it for the verification.
func (p *pass) markWritten(x extent) error {
	if p.content == nil || x.Offset < 0 || x.Length <= 0 || x.Length > p.entry.Size-x.Offset {
		return errProtocol
	}
	if p.copied[p.entry.Path] != nil { // a new file is read back completely
		p.written[p.entry.Path] = append(p.written[p.entry.Path], x)
	}
	return nil
}

// writebackInterval is the number of bytes after which the disk starts to write, so that Sync has little left to do.
const writebackInterval = 16 << 20

func (p *pass) write(x extent) error {
	if err := p.markWritten(x); err != nil || x.Length > chunkSize {
		return errProtocol
	}
	data := p.buffer[:x.Length]
	if _, err := io.ReadFull(p.in, data); err != nil {
		return err
	}
	return p.writeAt(data, x.Offset)
}

func (p *pass) writeAt(data []byte, offset int64) error {
	if _, err := p.content.WriteAt(data, offset); err != nil {
		return err
	}
	p.Received.Add(int64(len(data)))
	if p.unflushed += int64(len(data)); p.unflushed >= writebackInterval && !p.Temporary {
		p.unflushed = 0
		_ = unix.SyncFileRange(int(p.content.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // Sync reports disk errors
	}
	return nil
}

func (p *pass) zero(x extent) error {
	if err := p.markWritten(x); err != nil {
		return err
	}
	err := unix.Fallocate(int(p.content.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, x.Offset, x.Length)
	if !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	return p.writeZeros(x)
}

func (p *pass) writeZeros(x extent) error {
	zeros := make([]byte, min(chunkSize, x.Length))
	for done := int64(0); done < x.Length; done += chunkSize {
		if p.CheckSpace != nil {
			if err := p.CheckSpace(); err != nil {
				return err
			}
		}
		if _, err := p.content.WriteAt(zeros[:min(chunkSize, x.Length-done)], x.Offset+done); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) finish(ctx context.Context, e *end) error {
	for _, d := range p.directories {
		changed, err := p.tree.SetMetadata(d)
		if err != nil {
			return err
		}
		if changed {
			p.markUnsynced(d.Path)
		}
	}
	if err := p.readBack(ctx, p.written); err != nil {
		return fmt.Errorf("verify the copy: %w", err)
	}
	if p.copied.digest() != e.Digest {
		return ErrMismatch
	}
	return nil
}
