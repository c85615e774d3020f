package filecopy

import (
	"bufio"
	"cmp"
	"io"
)

// BufferSize is the size of the buffers for an archive. Without one, each header, body and padding would be a system
// call or a message of its own.
const BufferSize = 64 << 10

// Pipe connects a writer to a reader through buffers, waits for both, and returns the error that occurred first.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	results := make(chan error, 2)
	go func() {
		out := bufio.NewWriterSize(w, BufferSize)
		err := write(out)
		if err == nil {
			err = out.Flush()
		}
		results <- err
		_ = out.Flush() // after a failure, the reader still gets the entries before it
		w.CloseWithError(err)
	}()
	// Unlike r, the buffer has no Close, which an HTTP client would call before it has returned its own error.
	results <- read(bufio.NewReaderSize(r, BufferSize))
	r.CloseWithError(io.ErrClosedPipe)
	return cmp.Or(<-results, <-results)
}
