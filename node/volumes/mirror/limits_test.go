package mirror

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
)

func TestOversizedFrameIsRejected(t *testing.T) {
	var stream bytes.Buffer
	w := newFrameWriter(&stream)
	check(t, errors.Join(w.write(removeFrame, make([]byte, maxMessage+1)), w.out.Flush()))
	if _, _, err := newFrameReader(&stream).read(); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want %v", err, ErrDamaged)
	}
}

func TestTargetCannotExhaustTheSourcesDisk(t *testing.T) {
	index, out := io.Pipe()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer index.Close()
	sending.Go(func() {
		w, payload := newFrameWriter(out), make([]byte, chunkSize)
		for range indexSlack/chunkSize + 2 {
			_ = w.write(recordFrame, payload) // the source stops reading
		}
		out.Close()
	})
	s := newStandby(t, t.TempDir(), t.TempDir()).source
	s.in, s.out = newFrameReader(index), newFrameWriter(io.Discard)
	if err := s.loadIndex(t.Context(), request{}); err == nil || !strings.Contains(err.Error(), "far more data") {
		t.Errorf("got %v, want the index to be rejected", err)
	}
}

func TestWritingZerosChecksSpace(t *testing.T) {
	full := errors.New("full")
	p := writer{CheckSpace: func() error { return full }}
	if err := p.writeZeros(extent{0, chunkSize}); !errors.Is(err, full) {
		t.Errorf("got %v, want %v", err, full)
	}
}
