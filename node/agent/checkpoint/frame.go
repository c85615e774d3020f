package checkpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/proto"
)

// A journal consists of the magic string followed by frames. A frame holds the record's length and CRC-32C, each as a
// little-endian uint32, and then the record.
const (
	magic     = "MUSTERJ1"
	headSize  = 8
	maxRecord = 4 << 20
	// maxBatch is the approximate maximum number of bytes per fsync. It limits how much data a crash can leave
	// partially written.
	maxBatch = 4 << 20
	maxTorn  = maxBatch + 4*(maxRecord+headSize)
)

// ErrCorrupt means that the journal has damage that a crash cannot explain.
var ErrCorrupt = errors.New("journal is corrupt")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendFrame encodes a record as a frame and appends the frame to a buffer.
func appendFrame(b []byte, r *Record) ([]byte, error) {
	start := len(b)
	b = append(b, make([]byte, headSize)...)
	b, err := proto.MarshalOptions{AllowPartial: true}.MarshalAppend(b, r)
	if err != nil {
		return b[:start], fmt.Errorf("encode record: %w", err)
	}
	body := b[start+headSize:]
	if len(body) > maxRecord {
		return b[:start], fmt.Errorf("encode record: size of %d bytes exceeds the limit of %d", len(body), maxRecord)
	}
	binary.LittleEndian.PutUint32(b[start:], uint32(len(body)))
	binary.LittleEndian.PutUint32(b[start+4:], crc32.Checksum(body, castagnoli))
	return b, nil
}

// replay applies the records of a journal to a State, and returns the length of the valid part of the journal. It
// assumes that any bytes after that part come from a write that a crash interrupted. If there are more such bytes than
// a single write can hold, replay returns ErrCorrupt.
func replay(b []byte, s *State) (good int, err error) {
	if len(b) < len(magic) && magic[:len(b)] == string(b) {
		return 0, nil
	}
	if string(b[:min(len(b), len(magic))]) != magic {
		return 0, fmt.Errorf("not a muster journal: %w", ErrCorrupt)
	}
	good = len(magic)
	for {
		body, ok := frame(b[good:])
		if !ok {
			break
		}
		r := &Record{}
		if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(body, r); err != nil {
			return good, fmt.Errorf("record at byte %d: %w: %w", good, ErrCorrupt, err)
		}
		s.Apply(r)
		good += headSize + len(body)
	}
	if torn := len(b) - good; torn > maxTorn {
		return good, fmt.Errorf("%d unreadable bytes at offset %d: %w", torn, good, ErrCorrupt)
	}
	return good, nil
}

// frame returns the record at the start of b, and whether it is complete and has a valid checksum.
func frame(b []byte) ([]byte, bool) {
	if len(b) < headSize {
		return nil, false
	}
	size := int(binary.LittleEndian.Uint32(b))
	if size == 0 || size > maxRecord || size > len(b)-headSize {
		return nil, false
	}
	body := b[headSize : headSize+size]
	return body, crc32.Checksum(body, castagnoli) == binary.LittleEndian.Uint32(b[4:])
}
