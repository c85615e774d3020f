package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"muster/node/frameworks/services/volumeops"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// uploadTimeout is how long a restore waits for a user to start, or repeat, the upload of a file.
const uploadTimeout = 15 * time.Minute

func (v mover) restore(ctx context.Context, m volumeops.Move) error {
	request := wire.Request{Operation: wire.Restore, Service: m.Service, Index: m.Index}
	var upload io.ReadCloser
	var err error
	if m.Archive != "" {
		request.Store, err = v.restoreSource(ctx, m)
	} else if upload, err = v.awaitUpload(ctx); err == nil {
		defer upload.Close()
	} else {
		err = &wire.Error{Message: err.Error(), Permanent: true}
	}
	if err != nil {
		return err
	}
	s, err := v.open(ctx, reservationOf(m.Standby), request)
	if err != nil {
		return err
	}
	var sending sync.WaitGroup
	if upload != nil {
		sending.Go(func() {
			if _, err := io.Copy(s.out, upload); err != nil || s.out.EndData() != nil {
				s.close()
			}
		})
	}
	began := time.Now()
	result, err := s.await(v.setProgress, nil)
	if s.close(); upload != nil {
		upload.Close()
	}
	if sending.Wait(); err != nil {
		return err
	}
	v.setProgress(wire.Progress{})
	return v.report(ctx, volumeops.MoveReport{Outcome: volumeops.Copied, Transfer: volumeops.Transfer{
		Bytes: result.Bytes, Seconds: time.Since(began).Seconds(), Archive: result.Location, BackupTime: result.Time,
	}})
}

// restoreSource returns the store from which the target of a restore reads.
func (v mover) restoreSource(ctx context.Context, m volumeops.Move) (*wire.Store, error) {
	store, err := v.Store(m.Archive, m.Secret, m.Service, m.Standby.Role)
	if err != nil || strings.HasSuffix(m.Archive, wire.Extension) {
		return store, err
	}
	q, err := v.backupQuery(ctx, m.Service, m.Index)
	if err != nil {
		return nil, err
	}
	store.Node, store.Lineage = q.Node, q.Lineage
	if current, err := v.knowsLineages(ctx, m.Standby.Reservation()); err != nil || current {
		return store, err
	}
	// The target runs an earlier release, which would overlook the backups with a lineage, and restore an older one.
	all, err := v.listOn(ctx, Leader, m.Service, store)
	if len(all) == 0 && m.Secret == "" && q == (backups.Query{Index: m.Index}) {
		return store, nil // the directory is the target's own
	}
	latest, choiceErr := backups.Latest(all, q)
	if err := cmp.Or(err, choiceErr); err != nil {
		text := fmt.Sprintf("%s: %v: give the full name of a backup", m.Archive, err)
		return nil, &wire.Error{Message: text, Permanent: true}
	}
	store.Location = locationIn(store, latest)
	return store, nil
}

func (v mover) awaitUpload(ctx context.Context) (io.ReadCloser, error) {
	v.awaitsUpload.Store(true)
	defer v.awaitsUpload.Store(false)
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case upload := <-v.uploads:
		return upload, nil
	case <-time.After(uploadTimeout):
		return nil, errors.New("the backup file was not uploaded: run `muster volume restore` again")
	}
}

// ErrNoUpload means that the move is not waiting for an archive.
var ErrNoUpload = errors.New("the restore is not waiting for an upload")

// Upload passes an archive to a restore. It returns when the archive has been read, which does not mean that it was
// valid. The move's state shows the result.
func (w *Worker) Upload(move string, archive io.Reader) error {
	j := w.job(move)
	if j == nil {
		return ErrNoUpload
	}
	r, pipe := io.Pipe()
	select {
	case j.uploads <- r:
	case <-time.After(time.Second):
		return ErrNoUpload
	}
	_, err := io.Copy(pipe, archive)
	pipe.CloseWithError(err)
	return err
}
