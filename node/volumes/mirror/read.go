package mirror

import (
	"context"
	"io"
	"os"
	"runtime"
	"sync"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// chunkSize is the number of bytes in one read, and the most that one message carries.
const chunkSize = 1 << 20

// blockSize is small, which keeps a pass short when changes are scattered.
const blockSize = 8 << 10

// block is the hash of one block of a file. Blocks that hold only zeros are not listed, and are holes in the copy.
type block struct {
	Number int64
	Hash   xxh3.Uint128
}

var buffers = sync.Pool{New: func() any { return new([chunkSize]byte) }}

// chunk is a part of a file, with the hashes of its blocks.
type chunk struct {
	offset int64 // a multiple of the block size; in readChunks, of chunkSize
	data   []byte
	blocks []block
	err    error
}

// read fills the chunk. If the file has been truncated in the meantime, the missing bytes count as zeros.
func (c *chunk) read(f *os.File) {
	n, err := f.ReadAt(c.data, c.offset)
	if clear(c.data[n:]); err != nil && err != io.EOF {
		c.err = err
		return
	}
	c.hash()
}

func (c *chunk) hash() {
	for at, end := int64(0), int64(len(c.data)); at < end; at += blockSize {
		if data := c.data[at:min(at+blockSize, end)]; !tree.IsZero(data) {
			c.blocks = append(c.blocks, block{(c.offset + at) / blockSize, xxh3.Hash128(data)})
		}
	}
}

// readChunks calls use for the chunks of a file in order, skipping holes. It reads and hashes several chunks
// concurrently. A chunk's data is valid only during the call.
func readChunks(ctx context.Context, f *os.File, size int64, use func(*chunk) error) (err error) {
	var pending []chan *chunk
	finishOldest := func() {
		c := <-pending[0]
		if pending = pending[1:]; err == nil {
			if err = c.err; err == nil {
				err = use(c)
			}
		}
		buffers.Put((*[chunkSize]byte)(c.data[:chunkSize]))
	}
	readAhead := min(runtime.GOMAXPROCS(0), 4) + 1
	for offset := int64(0); offset < size && err == nil; offset += min(chunkSize, size-offset) {
		if size > chunkSize {
			if offset = tree.NextData(int(f.Fd()), offset, size); offset == size {
				break
			}
			offset -= offset % chunkSize
		}
		c := &chunk{offset: offset, data: buffers.Get().(*[chunkSize]byte)[:min(chunkSize, size-offset)]}
		done := make(chan *chunk, 1)
		pending = append(pending, done)
		if read := func() { c.read(f); done <- c }; size > chunkSize {
			go read()
		} else {
			read()
		}
		if len(pending) == readAhead {
			finishOldest()
		}
		if err == nil {
			err = context.Cause(ctx)
		}
	}
	for len(pending) > 0 {
		finishOldest()
	}
	return err
}
