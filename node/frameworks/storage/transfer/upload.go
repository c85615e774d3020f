package transfer

import (
	"context"
	"errors"
	"io"
	"time"
)

const (
	// uploadTimeout is how long a restore waits for a user to start, or repeat, the upload of a file.
	uploadTimeout = 15 * time.Minute
	// offerTimeout is how long an upload waits for a restore that is not ready for it.
	offerTimeout = time.Second
)

// pendingUpload is the archive for which a restore waits. Worker.mu guards it.
type pendingUpload struct {
	archive io.ReadCloser
	arrived Signal // closed when archive is set
}

func (v moveAttempt) awaitUpload(ctx context.Context) (io.ReadCloser, error) {
	pending := &pendingUpload{arrived: newSignal()}
	v.mu.Lock()
	v.upload = pending
	v.mu.Unlock()
	v.uploadWanted.notify()

	_, err := v.cfg.Runtime.Wait(ctx, uploadTimeout, pending.arrived)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.upload = nil
	switch {
	case pending.archive != nil: // even if ctx is done, because the caller must close it
		return pending.archive, nil
	case err != nil:
		return nil, err
	}
	return nil, errors.New("the backup file was not uploaded: run `muster volume restore` again")
}

// OfferUpload passes an archive to a restore, and reports whether that was waiting for one. If so, the restore closes it.
func (w *Worker) OfferUpload(move string, archive io.ReadCloser) bool {
	j := w.job(move)
	if j == nil {
		return false
	}

	deadline := w.now().Add(offerTimeout)
	for !w.deliverUpload(j, archive) {
		received, err := w.cfg.Runtime.Wait(context.Background(), deadline.Sub(w.now()), j.uploadWanted)
		if err != nil || received == nil {
			return false
		}
	}
	return true
}

func (w *Worker) deliverUpload(j *job, archive io.ReadCloser) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if j.upload == nil {
		return false
	}
	j.upload.archive = archive
	close(j.upload.arrived)
	j.upload = nil
	return true
}
