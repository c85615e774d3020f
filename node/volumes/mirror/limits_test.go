package mirror

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

func TestOversizedMessageIsRejected(t *testing.T) {
	w := newWire(&bytes.Buffer{})
	check(t, w.sendNow(message{Remove: strings.Repeat("x", maxMessage)}))
	if _, err := w.receive(); !errors.Is(err, errMessageSize) {
		t.Errorf("got %v, want %v", err, errMessageSize)
	}
}

func TestReceiverCannotExhaustTheSendersMemory(t *testing.T) {
	var requests bytes.Buffer
	w, f := newWire(&requests), &file{Entry: tree.Entry{Path: "a", Xattrs: map[string]string{}}}
	for c := range rune(1024) {
		f.Xattrs[string(c)] = ""
	}
	for range indexSlack/costOf(&f.Entry) + 2 {
		check(t, w.sendNow(message{Has: f}))
	}
	err := Send(t.Context(), struct {
		io.Reader
		io.Writer
	}{&requests, io.Discard}, openDir(t, t.TempDir()))
	if !errors.Is(err, errIndexSize) {
		t.Errorf("got %v, want %v", err, errIndexSize)
	}
}

func TestSenderCannotExhaustTheReceiversMemory(t *testing.T) {
	var changes bytes.Buffer
	w := newWire(&changes)
	check(t, w.sendNow(message{Hello: &hello{BlockSize: minBlockSize}}))
	for _, name := range "abcdefgh" {
		check(t, w.sendNow(message{Make: &tree.Entry{Path: string(name), Mode: unix.S_IFDIR | 0o700}}))
	}
	r, err := NewReceiver(t.Context(), struct {
		io.Reader
		io.Writer
	}{&changes, io.Discard}, openDir(t, t.TempDir()))
	check(t, err)
	r.maxIndex = 6 * entryCost
	if err := r.RunPass(t.Context()); !errors.Is(err, ErrTreeSize) {
		t.Errorf("got %v, want %v", err, ErrTreeSize)
	}
}

func TestWritingZerosChecksSpace(t *testing.T) {
	full := errors.New("full")
	p := writer{CheckSpace: func() error { return full }}
	if err := p.writeZeros(extent{0, chunkSize}); !errors.Is(err, full) {
		t.Errorf("got %v, want %v", err, full)
	}
}

// A sender can make the receiver read terabytes of a sparse file with one Zero message.
func TestRehashingCanBeCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, f := Receiver{blockSize: minBlockSize}, &file{Entry: tree.Entry{Size: chunkSize}}
	if err := r.rehash(ctx, nil, f, nil, []extent{{0, f.Size}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestEveryReceiverLimitsItsIndex(t *testing.T) {
	if r := connect(t, t.TempDir(), t.TempDir(), false); r.maxIndex <= 0 {
		t.Errorf("the limit is %d bytes", r.maxIndex)
	}
}
