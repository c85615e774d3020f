package consensus

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

// A segment of raft-wal is a header and frames: eight bytes that say of what kind
// and how long, and as many bytes, padded to a multiple of eight. A commit frame
// has instead of a length the checksum of all since the commit before, of the
// header too. Source: raft-wal, segment/format.go.
const (
	segmentHeader = 32
	frameHeader   = 8
	frameEntry    = 1
	frameIndex    = 2
	frameCommit   = 3
)

// checkSegments verifies what raft-wal does not: all commits but the last. That
// one may have been cut short when the machine stopped.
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

// damagedCommit returns where a commit frame is that does not fit what is before
// it, though a later one fits; below 0 if there is none.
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
			return -1 // the end, or something that raft-wal refuses
		}
	}
	return -1
}
