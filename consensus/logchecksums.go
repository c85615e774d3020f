package consensus

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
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

// checkSegments verifies the checksums of the commits in the log's segment files, because raft-wal does not verify
// them. It skips the last commit, which may be a harmless torn write from a crash.
func checkSegments(logDir string) error {
	files, err := os.ReadDir(logDir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if filepath.Ext(file.Name()) != ".wal" {
			continue
		}
		if err := checkSegment(filepath.Join(logDir, file.Name())); err != nil {
			return err
		}
	}
	return nil
}

func checkSegment(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	at, err := damagedCommit(bufio.NewReaderSize(f, 32<<10))
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil // the end of a full segment, or of a torn write
	case err == nil && at >= 0:
		return fmt.Errorf("%w: %s: wrong checksum at byte %d", ErrDamaged, path, at)
	}
	return err
}

// damagedCommit returns the offset of the first commit frame that has a wrong checksum and is followed by a valid
// commit, or -1 if there is none. It stops reading at the end of the data, because most of a segment is preallocated.
func damagedCommit(r io.Reader) (int64, error) {
	sum, buffer := crc32.New(castagnoli), make([]byte, 4<<10)
	at, bad := int64(0), int64(-1)
	var frame [frameHeader]byte
	for payload := int64(segmentHeader); ; {
		if _, err := io.CopyBuffer(sum, io.LimitReader(r, payload), buffer); err != nil {
			return -1, err
		}
		if _, err := io.ReadFull(r, frame[:]); err != nil {
			return -1, err
		}
		at += payload
		size := binary.LittleEndian.Uint32(frame[4:])
		switch frame[0] {
		case frameEntry, frameIndex:
			_, _ = sum.Write(frame[:]) // never fails
			payload = int64(size) + int64(-size&(frameHeader-1))
		case frameCommit:
			valid := sum.Sum32() == size
			if valid && bad >= 0 {
				return bad, nil
			}
			if !valid && bad < 0 {
				bad = at
			}
			sum.Reset()
			payload = 0
		default:
			return -1, nil // end of the data, or a frame type that raft-wal rejects itself
		}
		at += frameHeader
	}
}
