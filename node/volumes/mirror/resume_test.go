package mirror

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func writeRandom(t testing.TB, name string, size int, seed byte) {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // never fails
	check(t, os.WriteFile(name, data, 0o600))
}

// interrupt runs a pass whose connection breaks after some bytes.
func (s *standby) interrupt(after int64) {
	s.t.Helper()
	s.cutAfter = after
	if _, err := s.record(func() {}); err == nil {
		s.t.Fatal("the pass was not interrupted")
	}
	s.cutAfter = 0
}

func TestResumedPassKeepsBlocksThatAnInterruptionDidNotReach(t *testing.T) {
	from, to := memoryDir(t), memoryDir(t)
	s := newStandby(t, from, to)
	s.pass()
	writeRandom(t, from+"/b", 4<<20, 1)
	s.interrupt(3 << 20)
	writeRandom(t, from+"/a", 2<<20, 2)
	s.interrupt(1 << 20)
	if s.pass(); s.traffic > 5<<19 {
		t.Errorf("%d bytes were sent for the missing 2 MiB", s.traffic)
	}
	s.expectEqual(from, to)
}

func TestDamagedBlockOfAnInterruptedPassIsNotReused(t *testing.T) {
	from, to := memoryDir(t), memoryDir(t)
	s := newStandby(t, from, to)
	writeRandom(t, from+"/a", 1<<20, 1)
	s.interrupt(800 << 10)
	scanned := scanJournal(t.Context(), bytes.NewReader(s.interrupted))
	s.interrupted[scanned.blocks[40].at]++
	for _, number := range []int64{-1, 40, int64(len(scanned.blocks))} {
		if _, err := scanned.take(nil, number); !errors.Is(err, ErrDamaged) {
			t.Errorf("block %d: got %v, want %v", number, err, ErrDamaged)
		}
	}
	s.pass()
	s.expectEqual(from, to)
}

func TestPassIsCompressed(t *testing.T) {
	from, to := memoryDir(t), memoryDir(t)
	check(t, os.WriteFile(from+"/letters", bytes.Repeat([]byte("abc"), 1<<20), 0o600))
	s := newStandby(t, from, to)
	if s.pass(); s.traffic > 10<<10 {
		t.Errorf("%d bytes were sent for 3 MiB of letters", s.traffic)
	}
	s.expectEqual(from, to)
}

func pack(t testing.TB, size int) []byte {
	w, err := zstd.NewWriter(nil)
	check(t, err)
	return w.EncodeAll(make([]byte, size), nil)
}

func TestDecompressionIsLimited(t *testing.T) {
	for name, packed := range map[string][]byte{
		"one frame": pack(t, maxUnpacked+1), "many frames": bytes.Repeat(pack(t, blockSize), 100),
	} {
		if _, plain, err := new(expander).expand(packedFrame, packed); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: got %d bytes and the error %v", name, len(plain), err)
		}
	}
}

func TestSourceLimitsTheKeysOfATarget(t *testing.T) {
	var stream bytes.Buffer
	check(t, receivedBlocks{blocks: make([]receivedBlock, maxReceivedBlocks+1)}.sendKeys(newFrameWriter(&stream)))
	if _, err := readKeys(newFrameReader(&stream)); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v, want %v", err, ErrDamaged)
	}
}

// Release 0.5.0 has committed such journals.
func TestJournalWithoutContentDigestsLeavesTheContentUnverified(t *testing.T) {
	to := memoryDir(t)
	s := newStandby(t, to, to)
	check(t, s.apply(sampleJournal(t), 0, unlimited))
	var journal bytes.Buffer
	w, r := newFrameWriter(&journal), s.replicas[0]
	check(t, w.sendJSON(headerFrame, 0))
	check(t, w.sendJSON(commitFrame, map[string]any{"digests": []uint64{r.Metadata}, "growth": []int{0}}))
	check(t, s.apply(journal.Bytes(), 0, unlimited))
	if check(t, r.Verify(t.Context(), r.Root)); r.Content != 0 {
		t.Error("the digest of the previous pass remains")
	}
}

// FuzzResume uses its frames as an interrupted journal, as the keys of a target, and as the stream of a source.
func FuzzResume(f *testing.F) {
	frame := func(kind byte, payload []byte) []byte {
		return appendTexts(appendNumbers(nil, int64(kind)), string(payload))
	}
	f.Add(bytes.Join([][]byte{
		frame(keysFrame, make([]byte, keySize)), frame(endFrame, nil), frame(makeFrame, appendTexts(nil, "a")),
		frame(writeFrame, []byte("\x00data")), frame(spareFrame, make([]byte, keySize+1)),
		frame(reuseFrame, appendNumbers(nil, 0, 1)), frame(packedFrame, pack(f, 100)),
	}, nil))
	f.Fuzz(func(t *testing.T, input []byte) {
		var stream bytes.Buffer
		w := newFrameWriter(&stream)
		for in := (fields{rest: input}); len(in.rest) > 0; {
			check(t, w.write(byte(in.number()), []byte(in.text())))
		}
		check(t, w.out.Flush())
		journal := Journal{file: bytes.NewReader(stream.Bytes())}
		_, _ = readKeys(journal.framesAt(0)) // must not panic
		x := expander{received: scanJournal(t.Context(), journal.file)}
		check(t, x.received.saveRest(newFrameWriter(new(bytes.Buffer))))
		for in := (fields{rest: input}); len(in.rest) > 0; {
			kind, payload := byte(in.number()), []byte(in.text())
			if _, plain, err := x.expand(kind, payload); err == nil && len(plain) > max(len(payload), maxUnpacked) {
				t.Errorf("a frame has grown to %d bytes", len(plain))
			}
		}
	})
}
