package network

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"iter"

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
	tail    []byte // the other fields of the update, and its closing brace
	size    int
}

// newTransfer returns the transfer of u. entries must yield u.Entries, which the transfer does not keep.
func newTransfer(u update, entries iter.Seq2[string, json.RawMessage]) (*transfer, error) {
	u.Entries = nil
	tail, err := json.Marshal(u)
	if err != nil {
		return nil, err
	}
	if tail[0] = ','; len(tail) == len("{}") {
		tail = tail[1:]
	}
	t := &transfer{entries: entries, tail: tail}
	for piece := range t.pieces {
		t.size += len(piece)
	}
	return t, nil
}

// pieces yields the encoded update. A piece is valid until the next one.
func (t *transfer) pieces(yield func([]byte) bool) {
	piece, separator := []byte(`{"entries":{`), ""
	for key, value := range t.entries {
		if value == nil {
			value = json.RawMessage("null")
		}
		quoted, _ := json.Marshal(key) // strings always encode
		piece = append(append(piece, separator...), quoted...)
		piece = append(append(piece, ':'), value...)
		if !yield(piece) {
			return
		}
		piece, separator = piece[:0], ","
	}
	yield(append(append(piece, '}'), t.tail...))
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
