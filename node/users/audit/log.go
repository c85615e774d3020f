package audit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/leader"
	"muster/node/limits"
	"muster/offers/recent"
	"muster/offers/registry"
	"muster/offers/registry/gate"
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
type Log struct{ table *leader.Table[Record] }

// NewLog returns the Log in the replicated state.
func NewLog(terms leader.TermSource) *Log {
	return &Log{leader.NewTable[Record](terms, Store, gate.V0)}
}

// Append adds the records that the log does not have yet, and deletes the oldest ones.
func (l *Log) Append(ctx context.Context, records []Record) error {
	if len(records) > MaxBatch {
		return errBatchTooLarge
	}
	return l.table.Update(ctx, func(tx *leader.Tx[Record]) error {
		appendRecords(tx, records, time.Now())
		return nil
	})
}

// appendRecords keeps failed requests under their own limit, so that they cannot push changes out of the log.
func appendRecords(tx *leader.Tx[Record], records []Record, now time.Time) {
	stored, known := tx.Encoded(), map[string]bool{}
	byFailure := map[bool]recent.ByConsumer[string]{false: {}, true: {}}
	for key, value := range stored {
		if !strings.HasPrefix(key, unverifiedPrefix) {
			byFailure[strings.HasPrefix(key, failedPrefix)].Add(userOf(value), key)
			known[key[strings.LastIndex(key, "/")+1:]] = true
		}
	}
	for i, r := range records {
		if r = r.clipped(); known[r.ID] {
			continue // the node did not receive the response to its previous attempt
		}
		key := fmt.Sprintf("%016x%02x/%s", now.UnixNano(), i, r.ID)
		if r.Failed() {
			key = failedPrefix + key
		}
		tx.Put(key, r)
		byFailure[r.Failed()].Add(r.User, key)
	}
	anonymous := recent.ByConsumer[string]{Anonymous: byFailure[true][Anonymous]}
	delete(byFailure[true], Anonymous)
	for _, key := range anonymous.Evict(maxAnonymous, maxAnonymous) {
		tx.Delete(key)
	}
	for failed, l := range map[bool]*limits.Limit{false: limits.AuditRecords, true: limits.FailedAuditRecords} {
		for _, key := range byFailure[failed].Evict(int(l.Share), int(l.Total)) {
			tx.Delete(key)
		}
	}
}

// Query selects records. The zero value selects all of them.
type Query struct {
	User  string
	Since time.Time
	Limit int // return only this many of the newest records
}

// List returns the selected records, oldest first.
func (l *Log) List(q Query) ([]Record, error) {
	all, err := l.table.List()
	if err != nil {
		return nil, err
	}
	out := []Record{}
	for _, r := range all {
		if (q.User == "" || r.User == q.User) && !r.Time.Before(q.Since) {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b Record) int { return a.Time.Compare(b.Time) })
	if q.Limit > 0 {
		out = out[max(0, len(out)-q.Limit):]
	}
	return out, nil
}
