package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
)

const (
	// searchTimeout limits one attempt. It is also how long a service without backup.onLoss waits for its store.
	searchTimeout    = 30 * time.Second
	searchRetryDelay = 5 * time.Second
)

// runSearch lists the backups of a new service. If the store cannot be read, only a service with backup.onLoss keeps
// waiting, because other definitions have never depended on their store for a start. Every service waits if the
// store has too many hosts.
func (w *Worker) runSearch(ctx context.Context, search protection.BackupSearch) {
	began := time.Now()
	found, untrusted, err := w.searchBackups(ctx, search)
	for err != nil && ctx.Err() == nil {
		mustWait := search.Backup.OnLoss != "" || errors.Is(err, protection.ErrTooManyHosts)
		if !mustWait && time.Since(began) >= searchTimeout {
			w.cfg.Log.Error("failed to check for existing backups; the service may start empty",
				"service", search.Service, "err", err)
			break
		}
		why := err.Error()
		if w.cfg.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
			s.FailBackupSearch(search, why)
			return nil
		}) != nil || sleep(ctx, searchRetryDelay) != nil || mustWait {
			return // the search starts again, with the current nodes
		}
		found, untrusted, err = w.searchBackups(ctx, search)
	}
	if ctx.Err() != nil {
		return
	}
	// If the result is not stored, the search runs again.
	_ = w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		if err != nil {
			s.RecordBackupSearchTimeout(now, search)
		}
		s.FinishBackupSearch(now, search, found, untrusted...)
		return nil
	})
}

// searchBackups lists a bucket on the leader, which has the credentials, and a directory on all nodes. On error, it
// returns the backups that it has found.
func (w *Worker) searchBackups(
	ctx context.Context, search protection.BackupSearch,
) (found, untrusted []backups.Backup, err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	store, err := w.Store(search.Backup.To, search.Backup.Secret, search.Service, search.Role)
	if err != nil {
		return nil, nil, err
	}
	if strings.HasPrefix(store.Location, "s3://") {
		found, err = w.listOn(ctx, Leader, search.Service, store)
		if err != nil {
			return found, nil, err
		}
		return found, nil, search.CheckHosts(found)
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
			if err != nil && outcomeOf(err) == protection.FailedPermanently {
				return nil // the node has no such directory, or cannot ever list it
			}
			return err
		})
	}
	err = listing.Wait()
	longest := 0
	for n, list := range lists {
		if len(list) > len(lists[longest]) {
			longest = n
		}
		for _, b := range list {
			if n == 0 || search.Trusts(&search.Nodes[n-1], b) {
				found = append(found, b)
			} else {
				untrusted = append(untrusted, b)
			}
		}
	}
	if err := search.CheckHosts(slices.Concat(lists...)); err != nil { // takes precedence, because it never times out
		return nil, nil, fmt.Errorf("%w (%s lists the most backups)", err, nodes[longest].Host)
	}
	return found, untrusted, err
}
