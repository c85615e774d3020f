package mirror

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
)

func TestCompressionResumesAfterIncompressibleData(t *testing.T) {
	noise := make([]byte, blockSize)
	_, err := rand.NewChaCha8([32]byte{}).Read(noise)
	check(t, err)
	e := &encoder{out: newFrameWriter(io.Discard), compress: true}
	for range 2 * incompressibleRun {
		check(t, e.writeData(0, noise))
	}

	before := e.out.offset
	for range 100 {
		check(t, e.writeData(0, bytes.Repeat([]byte{'a'}, blockSize)))
	}
	if sent := e.out.offset - before; sent > samplingInterval*blockSize {
		t.Errorf("100 compressible blocks took %d bytes", sent)
	}
}
