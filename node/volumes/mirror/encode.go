package mirror

import (
	"encoding/binary"

	"github.com/klauspost/compress/zstd"
)

// encoder shortens the writes of a round for the network. expander restores them, so a journal has only plain frames.
type encoder struct {
	out      *frameWriter
	compress bool
	received map[blockKey]int32 // the numbers of the blocks that the target has from an interrupted pass
	size     int64              // of the plain frames so far

	path          string // of the current file
	plainFrames   int    // consecutive frames of that file that compression has not shrunk much
	zstd          *zstd.Encoder
	plain, packed []byte
}

func (e *encoder) write(kind byte, payload []byte) error {
	e.size += frameOverhead + int64(len(payload))
	f := fields{rest: payload}
	switch kind {
	case makeFrame:
		e.path = f.text()
		e.plainFrames = 0
	case writeFrame:
		offset := f.number()
		return e.writeBlocks(offset, f.rest)
	}
	return e.out.write(kind, payload)
}

// writeBlocks replaces the blocks that the target has by references.
func (e *encoder) writeBlocks(offset int64, data []byte) error {
	sent := 0
	for at := 0; at < len(data) && len(e.received) > 0; at += blockSize {
		end := min(at+blockSize, len(data))
		number, found := e.received[keyOf(e.path, offset+int64(at), data[at:end])]
		if !found {
			continue
		}
		if err := e.writeData(offset+int64(sent), data[sent:at]); err != nil {
			return err
		}
		if err := e.out.write(reuseFrame, appendNumbers(nil, offset+int64(at), int64(number))); err != nil {
			return err
		}
		sent = end
	}
	return e.writeData(offset+int64(sent), data[sent:])
}

// After a run of incompressible frames, as in a video or an encrypted file, only a sample is compressed.
const (
	incompressibleRun = 64
	samplingInterval  = 8
)

func (e *encoder) writeData(offset int64, data []byte) (err error) {
	if len(data) == 0 {
		return nil
	}
	e.plain = append(appendNumbers(e.plain[:0], offset), data...)
	e.plainFrames++
	if !e.compress || (e.plainFrames > incompressibleRun && e.plainFrames%samplingInterval != 0) {
		return e.out.write(writeFrame, e.plain)
	}
	if e.zstd == nil {
		if e.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(packWindow), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(true)); err != nil {
			return err
		}
	}
	if e.packed = e.zstd.EncodeAll(e.plain, e.packed[:0]); len(e.packed) >= len(e.plain) {
		return e.out.write(writeFrame, e.plain)
	}
	if len(e.packed) < len(e.plain)*7/8 {
		e.plainFrames = 0
	}
	return e.out.write(packedFrame, e.packed)
}

// Limits for a packedFrame, in bytes. A target rejects a source that exceeds them.
const (
	maxUnpacked = binary.MaxVarintLen64 + maxRunBlocks*blockSize
	packWindow  = 256 << 10
)

// expander undoes the work of an untrusted encoder.
type expander struct {
	received receivedBlocks
	zstd     *zstd.Decoder // starts no goroutines, so it needs no Close
	plain    []byte
}

// expand returns a payload that is valid until the next call.
func (x *expander) expand(kind byte, payload []byte) (_ byte, _ []byte, err error) {
	if kind != packedFrame && kind != reuseFrame {
		return kind, payload, nil
	}
	if x.plain == nil {
		x.plain = make([]byte, 0, maxUnpacked)
	}
	if kind == reuseFrame {
		f := fields{rest: payload}
		offset, number := f.number(), f.number()
		if f.err != nil {
			return 0, nil, f.err
		}
		payload, err = x.received.take(appendNumbers(x.plain, offset), number)
		return writeFrame, payload, err
	}
	if x.zstd == nil {
		if x.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(packWindow),
			zstd.WithDecodeAllCapLimit(true)); err != nil {
			return 0, nil, err
		}
	}
	if payload, err = x.zstd.DecodeAll(payload, x.plain); err != nil {
		return 0, nil, ErrDamaged
	}
	return writeFrame, payload, nil
}
