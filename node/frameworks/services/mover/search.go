package mover

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/services"
	"muster/node/volumes/backups"
)

const (
	// searchTimeout limits one attempt. It is also how long a service without backup.onLoss waits for its store.
	searchTimeout    = 30 * time.Second
	searchRetryDelay = 5 * time.Second
)

// runSearch lists the backups of a new service. If the store cannot be read, only a service with backup.onLoss keeps
// waiting, because other definitions have never depended on their store for a start.
func (w *Worker) runSearch(ctx context.Context, search services.BackupSearch) {
	began := time.Now()
	found, err := w.searchBackups(ctx, search)
	for err != nil && ctx.Err() == nil {
		if search.Backup.OnLoss == "" && time.Since(began) >= searchTimeout {
			w.cfg.Log.Error("failed to check for existing backups; the service may start empty",
				"service", search.Service, "err", err)
			break
		}
		why := err.Error()
		if w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
			s.FailBackupSearch(search, why)
			return nil
		}) != nil || sleep(ctx, searchRetryDelay) != nil || search.Backup.OnLoss != "" {
			return // the search starts again, with the current nodes
		}
		found, err = w.searchBackups(ctx, search)
	}
	if ctx.Err() != nil {
		return
	}
	// If the result is not stored, the search runs again.
	_ = w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		if err != nil {
			s.RecordBackupSearchTimeout(now, search)
		}
		s.FinishBackupSearch(now, search, found)
		return nil
	})
}

// searchBackups lists a bucket on the leader, which has the credentials, and a directory on all nodes. On error, it
// returns the backups that it has found.
func (w *Worker) searchBackups(ctx context.Context, search services.BackupSearch) ([]backups.Backup, error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	store, err := w.Store(search.Backup.To, search.Backup.Secret, search.Service, search.Role)
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(store.Location, "s3://") {
		return w.listOn(ctx, Leader, search.Service, store)
	}
	nodes := []Node{Leader}
	for _, n := range search.Nodes {
		nodes = append(nodes, Node{n.Agent, n.Host})
	}
	lists := make([][]backups.Backup, len(nodes))
	var listing errgroup.Group
	listing.SetLimit(maxListings)
	for n, node := range nodes {
		listing.Go(func() (err error) {
			lists[n], err = w.listOn(ctx, node, search.Service, store)
			if n > 0 && search.Global && search.Nodes[n-1].Confined() { // it must not hold up other nodes' instances
				lists[n] = slices.DeleteFunc(lists[n], func(b backups.Backup) bool { return !namesHost(b, node.Host) })
			}
			if err != nil && (outcomeOf(err) == services.FailedPermanently || errors.Is(err, errEarlierRelease)) {
				return nil // the node has no such directory, or cannot ever list it
			}
			return err
		})
	}
	err = listing.Wait()
	return slices.Concat(lists...), err
}

// namesHost reports whether a backup belongs to a host. It compares file names, in which some characters are replaced.
func namesHost(b backups.Backup, host string) bool {
	name := b.Name()
	b.Node = host
	return b.Name() == name
}
