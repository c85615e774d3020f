package network

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"iter"
	"slices"
	"sync"

	"golang.org/x/time/rate"

	"muster/p2p/host"
)

const (
	minTransferEntries = 250      // smaller updates are encoded in memory
	transferRate       = 64 << 20 // bytes per second, for all workers together, and again for the ingress nodes
	transferChunk      = 32 << 10
)

// transfer is a large update that is encoded while it is written. Thousands of followers can need the whole map at the
// same time, and a slow one must not keep a copy of it in the leader's memory.
type transfer struct {
	entries iter.Seq2[string, json.RawMessage]
	tail    []byte // see encodeTail
	size    int
}

// newTransfer returns the transfer of u. entries must yield u.Entries, which the transfer does not keep.
func newTransfer(u update, entries iter.Seq2[string, json.RawMessage]) (*transfer, error) {
	tail, err := encodeTail(u)
	if err != nil {
		return nil, err
	}
	t := &transfer{entries: entries, tail: tail}
	for piece := range t.pieces {
		t.size += len(piece)
	}
	return t, nil
}

// An encoded update consists of updateHead, the entries and the result of encodeTail.
const updateHead = `{"entries":{`

// encodeTail closes the entries, and encodes the other fields of an update.
func encodeTail(u update) ([]byte, error) {
	u.Entries = nil
	if u.Empty() && u.Problem == "" && len(u.SignedEntry) == 0 {
		return []byte("}}"), nil
	}
	fields, err := json.Marshal(u)
	if err != nil {
		return nil, err
	}
	return append([]byte("},"), fields[1:]...), nil
}

// appendEntry copies the value, whereas json.Marshal would parse it again for each follower.
func appendEntry(b []byte, first bool, key string, value json.RawMessage) []byte {
	if !first {
		b = append(b, ',')
	}
	b, _ = jsontext.AppendQuote(b, key) // replaces invalid UTF-8, as json.Marshal does
	if value == nil {
		return append(b, ":null"...)
	}
	return append(append(b, ':'), value...)
}

// pieces yields the encoded update. A piece is valid until the next one.
func (t *transfer) pieces(yield func([]byte) bool) {
	piece, first := []byte(updateHead), true
	for key, value := range t.entries {
		piece = appendEntry(piece, first, key, value)
		if !yield(piece) {
			return
		}
		piece, first = piece[:0], false
	}
	yield(append(piece, t.tail...))
}

func (t *transfer) write(w io.Writer) error {
	out := bufio.NewWriterSize(w, transferChunk)
	if err := host.WriteFrameSize(out, maxUpdate, t.size); err != nil {
		return err
	}
	for piece := range t.pieces {
		if _, err := out.Write(piece); err != nil {
			return err
		}
	}
	return out.Flush()
}

// frame is an update that is encoded in memory, with its length prefix.
type frame struct{ data []byte }

var idleFrames = sync.Pool{New: func() any { return &frame{} }}

const framePrefix = 4 // bytes; see host.WriteFrameSize

func encodeFrame(u update) (*frame, error) {
	tail, err := encodeTail(u)
	if err != nil {
		return nil, err
	}
	size := framePrefix + len(updateHead) + len(tail)
	for key, value := range u.Entries {
		size += len(key) + len(value) + len(`,"":null`)
	}
	f, first := idleFrames.Get().(*frame), true
	f.data = slices.Grow(f.data[:0], size)
	f.data = append(append(f.data, make([]byte, framePrefix)...), updateHead...)
	for key, value := range u.Entries {
		f.data = appendEntry(f.data, first, key, value)
		first = false
	}
	f.data = append(f.data, tail...)
	binary.BigEndian.PutUint32(f.data, uint32(len(f.data)-framePrefix))
	return f, nil
}

func (f *frame) release() { idleFrames.Put(f) }

func (f *frame) writeAndRelease(w io.Writer) error {
	defer f.release()
	_, err := w.Write(f.data)
	return err
}

// transferLimits holds the rates of transfers, in bytes. Ingress nodes must not queue behind the workers, but need a
// limit too, because any member can claim to be one.
type transferLimits struct{ workers, ingress *rate.Limiter }

func newTransferLimits() transferLimits {
	return transferLimits{rate.NewLimiter(transferRate, 8*transferChunk), rate.NewLimiter(transferRate, 8*transferChunk)}
}

// limitedWriter shares a rate with other writers. It uses none of that rate while it is blocked.
type limitedWriter struct {
	ctx   context.Context
	to    io.Writer
	limit *rate.Limiter
}

func (w limitedWriter) Write(p []byte) (int, error) {
	if err := w.limit.WaitN(w.ctx, min(len(p), w.limit.Burst())); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
