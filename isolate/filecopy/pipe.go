package filecopy

import (
	"cmp"
	"io"
)

// Pipe connects a writer to a reader, waits for both, and returns the error that occurred first.
func Pipe(write func(io.Writer) error, read func(io.Reader) error) error {
	r, w := io.Pipe()
	results := make(chan error, 2)
	go func() {
		err := write(w)
		results <- err
		w.CloseWithError(err)
	}()
	results <- read(struct{ io.Reader }{r}) // an HTTP client must not close it before it has returned its own error
	r.CloseWithError(io.ErrClosedPipe)
	return cmp.Or(<-results, <-results)
}
