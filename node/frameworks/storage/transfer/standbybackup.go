package transfer

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

var errAwaitsCopy = errors.New("the standby copy is not ready yet")

// backUpCopy takes a backup from an instance's standby copy. If it returns false, the instance's node must take it.
func (w *Worker) backUpCopy(
	ctx context.Context, instance string, await bool, r wire.Request, progress func(wire.Progress), data io.Writer,
) (_ wire.Result, done bool, _ error) {
	if onSource, err := w.isOnSourceNode(ctx, r.Service, r.Store); err != nil || onSource {
		return wire.Result{}, err != nil, err
	}
	standby, updated := w.updatedStandby(ctx, instance)
	if !updated {
		return wire.Result{}, await, errAwaitsCopy
	}
	if found, err := w.hasStore(ctx, standby, r.Service, r.Store); !found {
		return wire.Result{}, err != nil, err
	}
	r.FromCopy = true
	result, err := w.call(ctx, standby, r, progress, data)
	return result, true, err
}

// isOnSourceNode reports whether a store, which may be nil, is on the instance's node. Any directory but backup.to is.
func (w *Worker) isOnSourceNode(ctx context.Context, service string, store *wire.Store) (bool, error) {
	if store == nil || !path.IsAbs(store.Location) {
		return false, nil
	}
	definition, err := w.definition(ctx, service)
	return !samePlace(store.Location, definition.To), err
}

// hasStore reports whether the node of a standby copy can write to a store, which may be nil.
func (w *Worker) hasStore(ctx context.Context, on placement.Reservation, service string, store *wire.Store) (bool, error) {
	if store == nil || !path.IsAbs(store.Location) {
		return true, nil
	}
	_, err := w.listOn(ctx, Node{on.Agent, on.Host}, service, store)
	if err != nil && outcomeOf(err) == storage.FailedPermanently { // the node lacks the directory
		return false, nil
	}
	return err == nil, err
}

// lastCopies returns the standby copies of volumes whose node is offline. A scheduled backup waits for that node if
// only it has the directory.
func (w *Worker) lastCopies(ctx context.Context, plans []plannedBackup) (copies []placement.Reservation, _ error) {
	for _, p := range plans {
		copies = append(copies, p.lastCopy.Reservation)
		if p.to.Store == nil || !p.to.Store.Scheduled {
			continue
		}
		if err := w.checkCopyPool(ctx, p.lastCopy); err != nil {
			return nil, err
		}
		if found, err := w.hasStore(ctx, p.lastCopy.Reservation, p.volumes.Service, p.to.Store); !found {
			return nil, cmp.Or(err, errAwaitsCopy)
		}
	}
	return copies, nil
}

// checkCopyPool keeps a store's credentials away from a node that may no longer hold a service's standby copies.
func (w *Worker) checkCopyPool(ctx context.Context, standby storage.VolumeSet) error {
	return w.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		a := c.App(standby.Service)
		if a == nil || a.Standby == nil || c.PoolMismatch(placement.StandbyCopy(a), standby.Agent) != "" {
			return errAwaitsCopy
		}
		return nil
	})
}

// chooseReader returns the node that reads the backup for a restore. That is the target, unless a node with a standby
// copy has a newer backup in its own directory.
func (v moveAttempt) chooseReader(ctx context.Context, m storage.Move) (Node, error) {
	target := Node{m.Secondary.Agent, m.Secondary.Host}
	if !path.IsAbs(m.Archive) {
		return target, nil
	}

	var holders []placement.Reservation
	var q backups.Query
	if err := v.cfg.Do(ctx, func(c Catalog, _ time.Time) error {
		holders, q = c.StandbysOf(m.Service, m.Index), c.BackupQuery(m.Service, m.Index)
		return nil
	}); err != nil || len(holders) == 0 {
		return target, err
	}
	store, name := &wire.Store{Location: m.Archive}, ""
	if strings.HasSuffix(m.Archive, wire.Extension) {
		store.Location, name = path.Split(m.Archive)
	}
	nodes := []Node{target}
	for _, h := range holders {
		nodes = append(nodes, Node{h.Agent, h.Host})
	}
	reader, newest := target, time.Time{}
	for _, n := range nodes {
		all, err := v.listOn(ctx, n, m.Service, store)
		if err != nil && name == "" && outcomeOf(err) != storage.FailedPermanently {
			return target, err // the node may have the latest backup
		}
		for _, b := range all {
			if (b.File() == name || (name == "" && b.Verified && q.Matches(b))) && b.Time.After(newest) {
				reader, newest = n, b.Time
			}
		}
	}
	return reader, nil
}
