package consensus

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A raft-wal segment is a header followed by frames. Each frame has an 8-byte header with its type and length, and a
// payload padded to a multiple of 8 bytes. In place of the length, a commit frame holds the checksum of all bytes since
// the previous commit; the first commit also covers the segment header. Source: raft-wal, segment/format.go.
const (
	segmentHeader = 32
	frameHeader   = 8
	frameEntry    = 1
	frameIndex    = 2
	frameCommit   = 3
)

// checkSegments verifies the checksums of all commits except the last, which raft-wal does not do. The last commit may
// legitimately be a torn write from a crash.
func checkSegments(logDir string) error {
	files, err := os.ReadDir(logDir)
	if err != nil {
		return err
	}
	for _, file := range files {
		f := filepath.Join(logDir, file.Name())
		if filepath.Ext(f) != ".wal" {
			continue
		}
		b, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		if at := damagedCommit(b); at >= 0 {
			return fmt.Errorf("%w: %s: wrong checksum at byte %d", ErrDamaged, f, at)
		}
	}
	return nil
}

// damagedCommit returns the offset of the first commit frame that has a wrong checksum and is followed by a valid
// commit, or -1 if there is none.
func damagedCommit(b []byte) int {
	begin, bad := 0, -1
	for at := segmentHeader; at+frameHeader <= len(b); {
		size := binary.LittleEndian.Uint32(b[at+4:])
		switch b[at] {
		case frameEntry, frameIndex:
			at += frameHeader + int(size) + int(-size&(frameHeader-1))
		case frameCommit:
			fits := crc32.Checksum(b[begin:at], castagnoli) == size
			if fits && bad >= 0 {
				return bad
			}
			if !fits && bad < 0 {
				bad = at
			}
			at += frameHeader
			begin = at
		default:
			return -1 // end of the data, or a frame type that raft-wal rejects itself
		}
	}
	return -1
}
