package audit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/leader"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// Store is the store in the replicated state that has one entry per record. A key is the leader's time of arrival,
// a sequence number within the batch, and the record's ID. Keys of failed requests begin with failedPrefix.
const Store = "audit"

// Failed requests have their own limit, so that a user without rights cannot push changes out of the log.
const (
	maxSucceeded = 5000
	maxFailed    = 1000
	failedPrefix = "failed/"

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

func appendRecords(tx *leader.Tx[Record], records []Record, now time.Time) {
	keys, known := map[bool][]string{}, map[string]bool{}
	for _, key := range slices.Sorted(maps.Keys(tx.Encoded())) {
		if strings.HasPrefix(key, unverifiedPrefix) {
			continue
		}
		failed := strings.HasPrefix(key, failedPrefix)
		keys[failed], known[key[strings.LastIndex(key, "/")+1:]] = append(keys[failed], key), true
	}
	for i, r := range records {
		if r = r.clipped(); known[r.ID] {
			continue // the node did not receive the response to its previous attempt
		}
		key, limit := fmt.Sprintf("%016x%02x/%s", now.UnixNano(), i, r.ID), maxSucceeded
		if r.Failed() {
			key, limit = failedPrefix+key, maxFailed
		}
		tx.Put(key, r)
		list := append(keys[r.Failed()], key)
		for ; len(list) > limit; list = list[1:] {
			tx.Delete(list[0])
		}
		keys[r.Failed()] = list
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
