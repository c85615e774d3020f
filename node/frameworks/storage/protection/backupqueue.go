package protection

import (
	"slices"
)

// Limits on concurrent backups. Those of a site share its uplink.
const (
	maxBackupsPerSite  = 8
	maxBackupsPerStore = 32
)

// QueuedBackup identifies a due backup, and what it competes for.
type QueuedBackup struct {
	Service     string
	Index       int
	Store, Site string
}

// BackupQueue decides which of the due backups run. The zero value is an empty queue.
type BackupQueue struct {
	running []QueuedBackup
	waiting [][][]QueuedBackup // by store, and then by site
}

// Refill replaces the waiting backups. It ignores those that are running.
func (q *BackupQueue) Refill(due []QueuedBackup) {
	due = slices.DeleteFunc(due, func(b QueuedBackup) bool { return q.IsRunning(b.Service, b.Index) })
	q.waiting = nil
	for _, store := range groupBy(due, func(b QueuedBackup) string { return b.Store }) {
		q.waiting = append(q.waiting, groupBy(store, func(b QueuedBackup) string { return b.Site }))
	}
}

// IsRunning reports whether an instance's backup has a place.
func (q *BackupQueue) IsRunning(service string, index int) bool {
	return slices.ContainsFunc(q.running, func(r QueuedBackup) bool { return r.Service == service && r.Index == index })
}

func groupBy(all []QueuedBackup, key func(QueuedBackup) string) (groups [][]QueuedBackup) {
	positions := map[string]int{}
	for _, b := range all {
		at, seen := positions[key(b)]
		if !seen {
			at, positions[key(b)], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[at] = append(groups[at], b)
	}
	return groups
}

// Advance calls run once for each backup that may be running. If that returns false, the backup is no longer due and
// gives up its place.
func (q *BackupQueue) Advance(run func(QueuedBackup) bool) {
	sites, stores, before := map[string]int{}, map[string]int{}, q.running
	q.running = q.running[:0]
	try := func(b QueuedBackup) {
		if run(b) {
			q.running = append(q.running, b)
			sites[b.Site]++
			stores[b.Store]++
		}
	}
	for _, b := range before {
		try(b)
	}
	for n, lanes := range q.waiting {
		// Sites take turns, so that a store's places are not spent on a few uplinks.
		for full := 0; full < len(lanes) && stores[lanes[0][0].Store] < maxBackupsPerStore; lanes = lanes[1:] {
			lane := lanes[0]
			full++
			if sites[lane[0].Site] < maxBackupsPerSite {
				try(lane[0])
				lane, full = lane[1:], 0
			}
			if len(lane) > 0 {
				lanes = append(lanes, lane)
			}
		}
		q.waiting[n] = lanes
	}
}
