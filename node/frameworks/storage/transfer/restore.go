package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

func (v moveAttempt) restore(ctx context.Context, m storage.Move) error {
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
	began := v.now()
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
	return v.report(ctx, storage.MoveReport{Outcome: storage.Copied, Transfer: storage.Transfer{
		Bytes: result.Bytes, Seconds: v.since(began).Seconds(), Archive: result.Location, BackupTime: result.Time,
		Lineage: result.Lineage,
	}})
}

// sendRestore sends a request to the target, followed by an archive, which it closes.
func (v moveAttempt) sendRestore(
	ctx context.Context, m storage.Move, r wire.Request, archive io.ReadCloser,
) (wire.Result, error) {
	s, err := v.open(ctx, m.Secondary.Reservation(), r)
	if err != nil {
		archive.Close()
		return wire.Result{}, err
	}

	join := v.startTask(func() {
		_, err := io.Copy(s, archive)
		s.endUpload(err)
	})
	defer join()
	defer archive.Close()
	defer s.Close()
	return s.await(v.setProgress, nil)
}

// relayRestore passes a backup from the reader's directory to the target. The keys go only to the target.
func (v moveAttempt) relayRestore(
	ctx context.Context, m storage.Move, reader Node, r wire.Request,
) (wire.Result, error) {
	fetch := wire.Request{Operation: wire.Fetch, Service: r.Service, Index: r.Index, Store: r.Store}
	r.Store = nil
	s, err := v.open(ctx, m.Secondary.Reservation(), r)
	if err != nil {
		return wire.Result{}, err
	}

	var fetched wire.Result
	var fetchErr error
	join := v.startTask(func() {
		fetched, fetchErr = v.callStored(ctx, reader, fetch, nil, s)
		s.endUpload(fetchErr)
	})
	result, err := s.await(v.setProgress, nil)
	s.Close()
	join()

	if fetchErr != nil && outcomeOf(err) == storage.Interrupted {
		err = fetchErr
	}
	result.Location = fetched.Location
	return result, err
}

// restoreRequest chooses the backup and the keys for a restore.
func (v moveAttempt) restoreRequest(ctx context.Context, m storage.Move, reader Node) (wire.Request, error) {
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
func (v moveAttempt) chooseOnBranch(
	ctx context.Context, m storage.Move, reader Node, q backups.Query, live protection.Branch,
) (storage.Move, error) {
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
func (v moveAttempt) restoreSource(m storage.Move, q backups.Query) (*wire.Store, error) {
	store, err := v.Store(m.Archive, m.Secret, m.Service, m.Secondary.Role)
	if err != nil || strings.HasSuffix(m.Archive, wire.Extension) {
		return store, err
	}
	store.Node, store.Lineage = q.Node, q.Lineage
	return store, nil
}
