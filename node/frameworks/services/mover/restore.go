package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"sync"
	"time"

	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// uploadTimeout is how long a restore waits for a user to start, or repeat, the upload of a file.
const uploadTimeout = 15 * time.Minute

func (v mover) restore(ctx context.Context, m protection.Move) error {
	reader, err := v.chooseReader(ctx, m)
	if err != nil {
		return err
	}
	request, err := v.restoreRequest(ctx, m, reader)
	if err != nil {
		return err
	}
	var upload io.ReadCloser
	if m.Archive == "" {
		if upload, err = v.awaitUpload(ctx); err != nil {
			return permanent(err.Error())
		}
	}
	var result wire.Result
	began := time.Now()
	switch {
	case upload != nil:
		result, err = v.sendRestore(ctx, m, request, upload)
	case reader.Agent != m.Secondary.Agent:
		result, err = v.relayRestore(ctx, m, reader, request)
	default:
		result, err = v.call(ctx, m.Secondary.Reservation(), request, v.setProgress, nil)
	}
	if err != nil {
		return err
	}
	v.setProgress(wire.Progress{})
	return v.report(ctx, protection.MoveReport{Outcome: protection.Copied, Transfer: protection.Transfer{
		Bytes: result.Bytes, Seconds: time.Since(began).Seconds(), Archive: result.Location, BackupTime: result.Time,
		Lineage: result.Lineage,
	}})
}

// sendRestore sends a request to the target, followed by an archive, which it closes.
func (v mover) sendRestore(ctx context.Context, m protection.Move, r wire.Request, archive io.ReadCloser) (wire.Result, error) {
	var sending sync.WaitGroup
	defer sending.Wait()
	defer archive.Close()
	s, err := v.open(ctx, m.Secondary.Reservation(), r)
	if err != nil {
		return wire.Result{}, err
	}
	defer s.close()
	sending.Go(func() {
		if _, err := io.Copy(s.out, archive); err != nil || s.out.EndData() != nil {
			s.close()
		}
	})
	return s.await(v.setProgress, nil)
}

// restoreRequest chooses the backup and the keys for a restore.
func (v mover) restoreRequest(ctx context.Context, m protection.Move, reader Node) (wire.Request, error) {
	r := wire.Request{Operation: wire.Restore, Service: m.Service, Index: m.Index, SizePercent: m.SizePercent}
	definition, err := v.definition(ctx, m.Service)
	if err != nil {
		return r, err
	}
	if m.Archive != "" && samePlace(m.Archive, definition.To) {
		if m, err = v.chooseCommonBackup(ctx, m, reader); err != nil {
			return r, err
		}
	}
	q, live, err := v.liveBranch(ctx, m.Service, m.Index)
	if err == nil && !q.Since.IsZero() {
		if samePlace(m.Archive, definition.To) {
			m, err = v.chooseOnBranch(ctx, m, reader, q, live)
		}
		q.Lineage, q.Since = "", time.Time{} // the branch does not apply to other places
	}
	if err == nil && m.Archive != "" {
		r.Store, err = v.restoreSource(m, q)
	}
	if err != nil {
		return r, err
	}
	keys, err := v.Keys(cmp.Or(m.KeySecret, definition.KeySecret), m.Service, m.Secondary.Role)
	r.Identities = keys.Identities
	return r, err
}

// chooseOnBranch returns m with the name of the newest backup of the live data. The leader chooses it, because the
// target does not know which data was abandoned.
func (v mover) chooseOnBranch(
	ctx context.Context, m protection.Move, reader Node, q backups.Query, live protection.Branch,
) (protection.Move, error) {
	store, err := v.Store(m.Archive, m.Secret, m.Service, m.Secondary.Role)
	if err != nil {
		return m, err
	}
	all, err := v.listOn(ctx, reader, m.Service, store)
	if err != nil {
		return m, err
	}
	switch latest, err := backups.Latest(all, q); {
	case err == nil:
		m.Archive = locationIn(store, latest)
	case errors.Is(err, backups.ErrNoneSince) && live.Location != "":
		if !samePlace(path.Dir(live.Location), m.Archive) {
			m.Secret = cmp.Or(live.Secret, m.Secret)
		}
		m.Archive, m.KeySecret = live.Location, cmp.Or(m.KeySecret, live.KeySecret)
	default:
		text := fmt.Sprintf("%s: %v: give the full name of one that `muster volume backups` lists", m.Archive, err)
		return m, permanent(text)
	}
	return m, nil
}

// restoreSource returns the store from which the target of a restore reads.
func (v mover) restoreSource(m protection.Move, q backups.Query) (*wire.Store, error) {
	store, err := v.Store(m.Archive, m.Secret, m.Service, m.Secondary.Role)
	if err != nil || strings.HasSuffix(m.Archive, wire.Extension) {
		return store, err
	}
	store.Node, store.Lineage = q.Node, q.Lineage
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
