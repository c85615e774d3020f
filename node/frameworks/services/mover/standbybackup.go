package mover

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

var errAwaitsCopy = errors.New("the standby copy is not ready yet")

// backUpCopy takes a backup from an instance's standby copy. If it returns false, the instance's node must take it.
func (w *Worker) backUpCopy(
	ctx context.Context, instance string, await bool, r wire.Request, progress func(wire.Progress), data io.Writer,
) (_ wire.Result, done bool, _ error) {
	toDirectory := r.Store != nil && path.IsAbs(r.Store.Location)
	if toDirectory { // any directory but backup.to is on the instance's node
		if definition, err := w.definition(ctx, r.Service); err != nil || !samePlace(r.Store.Location, definition.To) {
			return wire.Result{}, err != nil, err
		}
	}
	standby, updated := w.updatedStandby(ctx, instance)
	if !updated {
		return wire.Result{}, await, errAwaitsCopy
	}
	if toDirectory {
		if _, err := w.listOn(ctx, Node{standby.Agent, standby.Host}, r.Service, r.Store); err != nil {
			return wire.Result{}, outcomeOf(err) != protection.FailedPermanently, err // that node lacks the directory
		}
	}
	r.FromCopy = true
	result, err := w.call(ctx, standby, r, progress, data)
	return result, true, err
}

// updatedStandby runs a pass of an instance's standby copy, and returns the copy. If there is none, or the pass fails,
// it returns false. The copy's status reports that failure.
func (w *Worker) updatedStandby(ctx context.Context, instance string) (_ placement.Reservation, ok bool) {
	w.mu.Lock()
	passes := w.passes
	w.mu.Unlock()
	var j *job
	at := slices.IndexFunc(passes, func(p protection.Pass) bool {
		if p.Source.Instance == instance {
			j = w.job(p.Copy.Instance)
			return j != nil && j.copyComplete.Load()
		}
		return false
	})
	if at < 0 {
		return placement.Reservation{}, false
	}
	result := make(chan error, 1)
	for requests := j.passRequests; ; requests = nil {
		select {
		case requests <- result:
			continue
		case err := <-result:
			ok = err == nil
		case <-j.done:
		case <-ctx.Done():
		}
		return passes[at].Copy, ok
	}
}

// chooseReader returns the node that reads the backup for a restore. That is the target, unless a node with a standby
// copy has a newer backup in its own directory.
func (v mover) chooseReader(ctx context.Context, m protection.Move) (Node, error) {
	target, holders, q := Node{m.Secondary.Agent, m.Secondary.Host}, []placement.Reservation{}, backups.Query{}
	if !path.IsAbs(m.Archive) {
		return target, nil
	}
	if err := v.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		holders, q = s.StandbysOf(m.Service, m.Index), s.BackupQuery(m.Service, m.Index)
		return nil
	}); err != nil || len(holders) == 0 {
		return target, err
	}
	store, name, nodes := &wire.Store{Location: m.Archive}, "", []Node{target}
	if strings.HasSuffix(m.Archive, wire.Extension) {
		store.Location, name = path.Split(m.Archive)
	}
	for _, h := range holders {
		nodes = append(nodes, Node{h.Agent, h.Host})
	}
	reader, newest := target, time.Time{}
	for _, n := range nodes {
		all, err := v.listOn(ctx, n, m.Service, store)
		if err != nil && name == "" && outcomeOf(err) != protection.FailedPermanently {
			return target, err // the node may have the latest backup
		}
		for _, b := range all {
			if (b.Name() == name || name == "" && b.Verified && q.Matches(b)) && b.Time.After(newest) {
				reader, newest = n, b.Time
			}
		}
	}
	return reader, nil
}

// relayRestore passes a backup from the reader's directory to the target. The keys go only to the target.
func (v mover) relayRestore(ctx context.Context, m protection.Move, reader Node, r wire.Request) (wire.Result, error) {
	fetch := wire.Request{Operation: wire.Fetch, Service: r.Service, Index: r.Index, Store: r.Store}
	archive, pipe := io.Pipe()
	var fetched wire.Result
	failure := make(chan error)
	go func() {
		var err error
		fetched, err = v.callStored(ctx, reader, fetch, nil, pipe)
		pipe.CloseWithError(err)
		failure <- err
	}()
	r.Store = nil
	result, err := v.sendRestore(ctx, m, r, archive)
	if fetchErr := <-failure; fetchErr != nil && outcomeOf(err) == protection.Interrupted {
		err = fetchErr
	}
	result.Location = fetched.Location
	return result, err
}
