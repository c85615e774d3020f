package mirror

import (
	"io"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// writtenExtent is a change to the current file that has not been read back yet.
type writtenExtent struct {
	extent
	hash uint64 // see hashExtent
}

// maxUnreadExtents is small, so that the data is still in the CPU's cache, and reading it does not stall the source.
const maxUnreadExtents = 16

// hashExtent returns 0 for zeros, and for the absent data of a zeroFrame.
func hashExtent(data []byte) uint64 {
	if tree.IsZero(data) {
		return 0
	}
	return xxh3.Hash(data)
}

// writeExtent applies a writeFrame or zeroFrame. readBack must follow before the file is closed.
func (a *applier) writeExtent(c change) (err error) {
	if c.kind == zeroFrame {
		err = a.zero(c.extent)
	} else {
		err = a.writeAt(c.data, c.extent.Offset)
	}
	if err != nil || a.temporary {
		return err
	}
	if a.unread = append(a.unread, writtenExtent{c.extent, hashExtent(c.data)}); len(a.unread) == maxUnreadExtents {
		return a.readBack()
	}
	return nil
}

// readBack returns ErrMismatch unless the current file has the data that was written to it.
func (a *applier) readBack() error {
	if len(a.unread) == 0 {
		return nil
	}
	buffer := buffers.Get().(*[chunkSize]byte)
	defer buffers.Put(buffer)
	for _, x := range a.unread {
		data := buffer[:x.Length]
		if _, err := a.content.ReadAt(data, x.Offset); err == io.EOF || err == nil && hashExtent(data) != x.hash {
			return ErrMismatch
		} else if err != nil {
			return err
		}
	}
	a.unread = a.unread[:0]
	return nil
}
