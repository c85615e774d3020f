package mirror

import (
	"context"
	"fmt"
	"io"
	"os"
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

	*wire
	writer
	blockSize int64
	maxIndex  int64 // in bytes; 0 means no limit
	copied    index // the copy, as it was read back from the file system
}

// NewReceiver connects to a sender. The copy is in the open directory root, which may hold an earlier copy.
func NewReceiver(ctx context.Context, c io.ReadWriter, root *os.File) (*Receiver, error) {
	r := &Receiver{wire: newWire(c), writer: writer{tree: tree.Writer{Root: root}}}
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

// RunPass brings the copy up to date and verifies it.
func (r *Receiver) RunPass(ctx context.Context) error {
	if err := r.sendNow(message{Pass: true}); err != nil {
		return err
	}
	r.directories = map[string]*tree.Entry{}
	p := &pass{Receiver: r, written: map[string][]extent{}, buffer: make([]byte, chunkSize), indexCost: r.copied.cost()}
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
			if err = p.markWritten(*m.Zero); err == nil {
				err = p.zero(*m.Zero)
			}
		case m.Make != nil:
			p.markResized(m.Make)
			err = p.make(m.Make)
		case m.Remove != "":
			delete(p.copied, m.Remove)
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

// pass applies the messages of one pass.
type pass struct {
	*Receiver
	written   map[string][]extent // the modified parts of each regular file
	buffer    []byte
	indexCost int64 // see charge
}

// markResized records the last common block of a file for the verification, if its length changes.
func (p *pass) markResized(e *tree.Entry) {
	if old := p.copied[e.Path]; old != nil && old.Size != e.Size && e.Type() == unix.S_IFREG {
		p.written[e.Path] = append(p.written[e.Path], extent{min(old.Size, e.Size), 1})
	}
}

// markWritten checks that an extent lies in the current file, and records it for the verification.
func (p *pass) markWritten(x extent) error {
	if err := p.checkExtent(x); err != nil {
		return err
	}
	if p.copied[p.entry.Path] != nil { // a new file is read back completely
		p.written[p.entry.Path] = append(p.written[p.entry.Path], x)
	}
	return nil
}

func (p *pass) write(x extent) error {
	if err := p.markWritten(x); err != nil || x.Length > chunkSize {
		return errProtocol
	}
	data := p.buffer[:x.Length]
	if _, err := io.ReadFull(p.in, data); err != nil {
		return err
	}
	p.Received.Add(x.Length)
	return p.writeAt(data, x.Offset)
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
