package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/proto"

	"muster/offers/registry"
)

// A log entry holds a group of operations. It consists of groupVersion, a checksum of the remaining bytes, and the
// length-prefixed operations.
const (
	groupVersion = 1
	groupHeader  = 1 + crc32.Size
)

var (
	errMalformed = errors.New("malformed log entry")
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
)

// appendOp encodes an operation at the end of a group.
func appendOp(group []byte, op *registry.Op) ([]byte, error) {
	if len(group) == 0 {
		group = append(group, groupVersion, 0, 0, 0, 0)
	}
	return registry.AppendOp(binary.AppendUvarint(group, uint64(proto.Size(op))), op)
}

// seal writes the checksum into the header of an encoded group and returns the group.
func seal(group []byte) []byte {
	if len(group) >= groupHeader {
		binary.LittleEndian.PutUint32(group[1:], crc32.Checksum(group[groupHeader:], castagnoli))
	}
	return group
}

// decodeGroup decodes the operations in a log entry.
func decodeGroup(b []byte) ([]*registry.Op, error) {
	b, err := openGroup(b)
	if err != nil {
		return nil, err
	}
	var ops []*registry.Op
	for len(b) > 0 {
		n, w := binary.Uvarint(b)
		if w <= 0 || n > uint64(len(b)-w) {
			return nil, fmt.Errorf("%w: operation %d is truncated", errMalformed, len(ops))
		}
		op, err := registry.DecodeOp(b[w : w+int(n)])
		if err != nil {
			return nil, fmt.Errorf("%w: operation %d: %w", errMalformed, len(ops), err)
		}
		ops = append(ops, op)
		b = b[w+int(n):]
	}
	return ops, nil
}

// openGroup verifies an entry's version and checksum and returns the bytes after the header.
func openGroup(b []byte) ([]byte, error) {
	if len(b) < groupHeader || b[0] != groupVersion {
		return nil, fmt.Errorf("%w: unknown version", errMalformed)
	}
	sum := binary.LittleEndian.Uint32(b[1:])
	b = b[groupHeader:]
	if crc32.Checksum(b, castagnoli) != sum {
		return nil, fmt.Errorf("%w: wrong checksum", errMalformed)
	}
	return b, nil
}

func encodeOps(ops []*registry.Op) (group []byte, err error) {
	for _, op := range ops {
		if group, err = appendOp(group, op); err != nil {
			return nil, err
		}
	}
	return seal(group), nil
}
