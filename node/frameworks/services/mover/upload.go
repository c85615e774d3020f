package mover

import (
	"errors"
	"io"
	"slices"
)

// ErrNoUpload means that the move is not waiting for an archive.
var ErrNoUpload = errors.New("the restore is not waiting for an upload")

// Upload passes an archive to those of some restores that wait for one. It returns when the archive has been read,
// which does not mean that it was valid. The moves' states show the result.
func (w *Worker) Upload(moves []string, archive io.Reader) error {
	var readers fanOut
	for _, id := range moves {
		r, pipe := io.Pipe()
		if w.OfferUpload(id, r) {
			readers = append(readers, pipe)
		}
	}
	if len(readers) == 0 {
		return ErrNoUpload
	}

	_, err := io.Copy(&readers, archive)
	for _, pipe := range readers {
		pipe.CloseWithError(err)
	}
	return err
}

// fanOut writes to several pipes, and drops those whose reader has left. That restore reports its own error.
type fanOut []*io.PipeWriter

func (f *fanOut) Write(p []byte) (int, error) {
	*f = slices.DeleteFunc(*f, func(pipe *io.PipeWriter) bool {
		_, err := pipe.Write(p)
		return err != nil
	})
	if len(*f) == 0 {
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}
