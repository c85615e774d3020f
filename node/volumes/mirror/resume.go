package mirror

import (
	"context"
	"io"
	"slices"

	"github.com/zeebo/xxh3"
)

// A pass resumes by reusing the blocks in the journal of an interrupted one. They are identified by their content, so
// it does not matter whether the source has changed or restarted since.

// blockKey identifies the path, the offset and the content of a block.
type blockKey [keySize]byte

const (
	keySize           = 16
	maxReceivedBlocks = 1 << 20 // 8 GiB of data, which needs about 50 MB of memory on each node
)

func keyOf(path string, offset int64, data []byte) blockKey {
	return xxh3.Hash128Seed(data, xxh3.HashString(path)+uint64(offset)).Bytes()
}

// receivedBlocks lists the data in the journal of an interrupted pass.
type receivedBlocks struct {
	journal io.ReaderAt
	blocks  []receivedBlock
}

type receivedBlock struct {
	key    blockKey
	at     int64 // in the journal
	sum    uint64
	length int32
	taken  bool
}

// scanJournal reads a journal up to its end or its first damaged frame. It was never synced, so it can end anywhere.
func scanJournal(ctx context.Context, journal io.ReaderAt) receivedBlocks {
	r, path := receivedBlocks{journal: journal}, ""
	add := func(key blockKey, at int64, data []byte) {
		if len(r.blocks) < maxReceivedBlocks && len(data) > 0 && len(data) <= blockSize {
			r.blocks = append(r.blocks, receivedBlock{key: key, at: at, sum: xxh3.Hash(data), length: int32(len(data))})
		}
	}
	for in := (Journal{file: journal}).framesAt(0); ctx.Err() == nil && len(r.blocks) < maxReceivedBlocks; {
		kind, payload, err := in.read()
		if err != nil {
			break
		}
		f, end := fields{rest: payload}, in.offset-checksumSize
		switch {
		case kind == makeFrame:
			path = f.text()
		case kind == spareFrame && len(payload) > keySize:
			add(blockKey(payload), end-int64(len(payload)-keySize), payload[keySize:])
		case kind == writeFrame:
			offset := f.number()
			at := end - int64(len(f.rest))
			for data := range slices.Chunk(f.rest, blockSize) {
				add(keyOf(path, offset, data), at, data)
				offset, at = offset+blockSize, at+blockSize
			}
		}
	}
	return r
}

func (r receivedBlocks) sendKeys(out *frameWriter) error {
	for some := range slices.Chunk(r.blocks, 1024) {
		var keys []byte
		for _, b := range some {
			keys = append(keys, b.key[:]...)
		}
		if err := out.write(keysFrame, keys); err != nil {
			return err
		}
	}
	if err := out.write(endFrame, nil); err != nil {
		return err
	}
	return out.out.Flush()
}

// readKeys returns the number of each block that sendKeys has listed.
func readKeys(in *frameReader) (map[blockKey]int32, error) {
	numbers, next := map[blockKey]int32{}, 0
	return numbers, in.readUntilEnd(func(kind byte, payload []byte) error {
		count := len(payload) / keySize
		if kind != keysFrame || count == 0 || len(payload)%keySize != 0 || next+count > maxReceivedBlocks {
			return ErrDamaged
		}
		for key := range slices.Chunk(payload, keySize) {
			numbers[blockKey(key)] = int32(next)
			next++
		}
		return nil
	})
}

// take appends a block to a buffer.
func (r receivedBlocks) take(buffer []byte, number int64) ([]byte, error) {
	if number < 0 || number >= int64(len(r.blocks)) {
		return nil, ErrDamaged
	}
	b, start := &r.blocks[number], len(buffer)
	buffer = append(buffer, make([]byte, b.length)...)
	if n, _ := r.journal.ReadAt(buffer[start:], b.at); n < int(b.length) || xxh3.Hash(buffer[start:]) != b.sum {
		return nil, ErrDamaged
	}
	b.taken = true
	return buffer, nil
}

// saveRest appends the blocks that were not taken to another journal.
func (r receivedBlocks) saveRest(out *frameWriter) (err error) {
	var payload []byte
	for n, b := range r.blocks {
		if b.taken {
			continue
		}
		if payload, err = r.take(append(payload[:0], b.key[:]...), int64(n)); err != nil {
			return err
		}
		if err := out.write(spareFrame, payload); err != nil {
			return err
		}
	}
	return nil
}
