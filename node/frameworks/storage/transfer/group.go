package transfer

import (
	"context"
	"io"
	"sync/atomic"

	"muster/node/volumes/encryption"
	"muster/node/volumes/wire"
)

// GroupTransfer is a backup or a restore of a group volume.
type GroupTransfer struct {
	Node   Node
	Volume wire.GroupVolume
	Store  *wire.Store // nil if the archive is downloaded or uploaded
	Keys   encryption.Keys
	Merge  bool // a restore applies edits instead of replacing the volume
}

func (t GroupTransfer) request(operation string) wire.Request {
	if t.Merge {
		operation = wire.Merge
	}
	r := wire.Request{Operation: operation, Service: t.Volume.BackupID(), Group: &t.Volume}
	if operation == wire.Backup {
		r.Recipient = t.Keys.Recipient()
	} else {
		r.Identities = t.Keys.Identities
	}
	if t.Store != nil {
		r.Store = new(*t.Store)
		r.Store.Node = t.Node.Host // each node has its own data
	}
	return r
}

// BackUpGroupVolume backs up a group volume. Without a store, it writes the archive to data.
func (w *Worker) BackUpGroupVolume(
	ctx context.Context, t GroupTransfer, progress func(wire.Progress), data io.Writer,
) (wire.Result, error) {
	return w.call(ctx, t.Node.withoutVolumes(), t.request(wire.Backup), progress, data)
}

// RestoreGroupVolume replaces a group volume. Without a store, it reads the archive from upload. It reports no progress
// until then, because an HTTP/1 server cannot read a request after it has begun to respond.
func (w *Worker) RestoreGroupVolume(
	ctx context.Context, t GroupTransfer, progress func(wire.Progress), upload io.Reader,
) (wire.Result, error) {
	if t.Store != nil {
		return w.call(ctx, t.Node.withoutVolumes(), t.request(wire.Restore), progress, nil)
	}
	s, err := w.open(ctx, t.Node.withoutVolumes(), t.request(wire.Restore))
	if err != nil {
		return wire.Result{}, err
	}
	var sent atomic.Bool
	join := w.startTask(func() {
		_, err := io.Copy(s, upload)
		s.endUpload(err)
		sent.Store(true)
	})
	defer join()
	defer s.Close()
	return s.await(func(p wire.Progress) {
		if sent.Load() {
			progress(p)
		}
	}, nil)
}
