package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/limits"
	"muster/node/users"
	"muster/offers/lib/recent"
	"muster/offers/registry"
)

// Store is the store in the replicated state that has one entry per record. A key is the leader's time of arrival,
// a sequence number within the batch, and the record's ID. Keys of failed requests begin with failedPrefix.
const Store = "audit"

const (
	failedPrefix = "failed/"

	// Anonymous is the user in the records of denied logins. Anyone can cause them, so they have their own limit.
	Anonymous    = "(anonymous)"
	maxAnonymous = 1000

	// MaxBatch is the maximum number of records in one call to Append.
	MaxBatch = 100
)

var errBatchTooLarge = fmt.Errorf("%w: more than %d audit records", registry.ErrInvalid, MaxBatch)

// Log is the cluster's audit log. It is used on the leader.
type Log struct {
	terms feature.TermSource
	table *feature.Table[Record]
	index *index // nil until a batch needs it; used only within an update of the table
}

// NewLog returns the Log in the replicated state.
func NewLog(terms feature.TermSource) *Log {
	return &Log{terms: terms, table: feature.NewTable[Record](terms, Store)}
}

// Append adds the records that the log does not have yet, and deletes the oldest ones.
func (l *Log) Append(ctx context.Context, records []Record) error {
	if len(records) > MaxBatch {
		return errBatchTooLarge
	}
	return l.update(ctx, func(tx *feature.Tx[Record], x *index) { appendRecords(tx, x, records, time.Now()) })
}

// appendRecords keeps failed requests under their own limit, so that they cannot push changes out of the log.
func appendRecords(tx *feature.Tx[Record], x *index, records []Record, now time.Time) {
	added, arrival := map[string]string{}, x.nextArrival(now)
	for i, r := range records {
		if r = r.clipped(); x.ids[r.ID] {
			continue // the node did not receive the response to its previous attempt
		}
		key := fmt.Sprintf("%016x%02x/%s", arrival, i, r.ID)
		if r.Failed() {
			key = failedPrefix + key
		}
		tx.Put(key, r)
		added[key] = r.User
	}
	for key, user := range added {
		x.add(key, user)
	}
	failed := x.byFailure[true]
	anonymous := recent.ByConsumer[string]{Anonymous: failed[Anonymous]}
	delete(failed, Anonymous)
	for _, key := range slices.Concat(
		anonymous.Evict(maxAnonymous, maxAnonymous),
		evict(failed, int(limits.FailedAuditRecords.Share), int(limits.FailedAuditRecords.Total)),
		evict(x.byFailure[false], int(limits.AuditRecords.Share), int(limits.AuditRecords.Total)),
	) {
		tx.Delete(key)
		delete(x.ids, idOf(key))
	}
	failed[Anonymous] = anonymous[Anonymous]
}

// evict removes and returns the keys beyond a limit, and removes the users that have none left.
func evict(byUser recent.ByConsumer[string], share, total int) []string {
	evicted := byUser.Evict(share, total)
	maps.DeleteFunc(byUser, func(_ string, keys []string) bool { return len(keys) == 0 })
	return evicted
}

// Query selects records. The zero value selects all of them.
type Query struct {
	User  string
	Since time.Time
	Limit int // return only this many of the newest records
}

// List returns the selected requests, oldest first.
func (l *Log) List(q Query) ([]Record, error) {
	all, err := l.table.List()
	if err != nil {
		return nil, err
	}
	out := []Record{}
	for _, r := range all {
		if !r.IsEvent() && (q.User == "" || r.User == users.PersonOf(q.User)) && !r.Time.Before(q.Since) {
			r.Names = ""
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b Record) int { return a.Time.Compare(b.Time) })
	if q.Limit > 0 {
		out = out[max(0, len(out)-q.Limit):]
	}
	return out, nil
}
