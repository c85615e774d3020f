package transfer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

const (
	searchTimeout    = 30 * time.Second // of one attempt
	searchRetryDelay = 5 * time.Second
)

// runSearch makes one attempt to list the backups of a new service. The service waits until one succeeds, because a
// store that cannot be read may hold its data. Unless a result is stored, the search runs again with the current nodes.
func (w *Worker) runSearch(ctx context.Context, search protection.BackupSearch) {
	found, untrusted, failure := w.searchBackups(ctx, search)
	if ctx.Err() != nil {
		return
	}

	err := w.cfg.Do(ctx, func(c Catalog, now time.Time) error {
		if failure != nil {
			c.FailBackupSearch(now, search, failure.Error(), outcomeOf(failure) == storage.FailedPermanently)
		} else {
			c.FinishBackupSearch(now, search, found, untrusted...)
		}
		return nil
	})
	if err == nil && failure != nil {
		_ = w.sleep(ctx, searchRetryDelay) // fails only if the search has been canceled
	}
}

// searchBackups lists a bucket on the leader, which has the credentials, and a directory on all nodes. A node may
// lack the directory, but at least one must have it.
func (w *Worker) searchBackups(
	ctx context.Context, search protection.BackupSearch,
) (found, untrusted []backups.Backup, err error) {
	ctx, cancel := w.cfg.Runtime.WithTimeout(ctx, searchTimeout)
	defer cancel()
	store, err := w.Store(search.Backup.To, search.Backup.Secret, search.Service, search.Role)
	if err != nil {
		return nil, nil, err
	}
	if strings.HasPrefix(store.Location, "s3://") {
		found, err = w.listOn(ctx, Leader, search.Service, store)
		if err != nil {
			return nil, nil, err
		}
		return found, nil, search.CheckHosts(found)
	}
	nodes := []Node{Leader}
	for _, n := range search.Nodes {
		nodes = append(nodes, Node{n.Agent, n.Host})
	}
	lists, errs := make([][]backups.Backup, len(nodes)), make([]error, len(nodes))
	w.forEach(len(nodes), maxListings, func(n int) { lists[n], errs[n] = w.listOn(ctx, nodes[n], search.Service, store) })
	for _, err := range errs {
		// A permanent error means that the node has no such directory, or cannot ever list it.
		if err != nil && outcomeOf(err) != storage.FailedPermanently {
			return nil, nil, err
		}
	}
	if !slices.Contains(errs, nil) {
		return nil, nil, &wire.Error{Message: joinFirst(errs).Error(), Permanent: true}
	}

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
	if err := search.CheckHosts(slices.Concat(lists...)); err != nil {
		return nil, nil, fmt.Errorf("%w (%s lists the most backups)", err, nodes[longest].Host)
	}
	return found, untrusted, nil
}
