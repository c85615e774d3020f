package audit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/limits"
	"muster/offers/lib/recent"
)

// The records of confined members have their own limit. Each member has one list of successful requests and one of
// failed requests, and the longest list loses a record. A member therefore cannot flood the others out.
//
// A key is unverifiedPrefix, the list, "/", the time of arrival with a sequence number, "-" and the record's ID.
const unverifiedPrefix = "unverified/"

func maxUnverified() int { return int(limits.WorkerAuditRecords.Total) }

// appendUnverified is Append for the records of a confined member.
func (l *Log) appendUnverified(ctx context.Context, peer string, records []Record) error {
	if len(records) > MaxBatch {
		return errBatchTooLarge
	}
	return l.update(ctx, func(tx *feature.Tx[Record], x *index) {
		lists, now := map[string][]string{}, time.Now().UTC()
		arrival := x.nextArrival(now)
		for _, key := range slices.Sorted(maps.Keys(x.unverified)) {
			lists[path.Dir(key)] = append(lists[path.Dir(key)], key)
		}
		for i, r := range records {
			r = r.clipped()
			list, id := fmt.Sprintf("%s%s/failed=%t", unverifiedPrefix, peer, r.Failed()), fmt.Sprintf("-%x", r.ID)
			if slices.ContainsFunc(lists[list], func(key string) bool { return strings.HasSuffix(key, id) }) {
				continue // the node did not receive the response to its previous attempt
			}
			if r.Unverified = true; r.Time.After(now) {
				r.Time = now // or it would always be listed as the newest
			}
			key := fmt.Sprintf("%s/%016x%02x%s", list, arrival, i, id)
			tx.Put(key, r)
			x.add(key, r.User)
			lists[list] = append(lists[list], key)
		}
		trimLists(tx, x, lists)
	})
}

// trimLists deletes the records beyond maxUnverified. Within a list, they are those of the users that have the most.
func trimLists(tx *feature.Tx[Record], x *index, lists map[string][]string) {
	excess := map[string]int{}
	for _, key := range excessKeys(lists) {
		excess[path.Dir(key)]++
	}
	for list, count := range excess {
		byUser := recent.ByConsumer[string]{}
		for _, key := range lists[list] {
			byUser.Add(x.unverified[key], key)
		}
		for _, key := range byUser.Evict(maxUnverified(), len(lists[list])-count) {
			tx.Delete(key)
			delete(x.unverified, key)
		}
	}
}

// excessKeys returns the keys beyond maxUnverified: those with the most successors in their list, and then the oldest.
func excessKeys(lists map[string][]string) []string {
	successors := map[string]int{}
	for _, keys := range lists {
		for i, key := range keys {
			successors[key] = len(keys) - 1 - i
		}
	}
	all := slices.SortedFunc(maps.Keys(successors), func(a, b string) int {
		return cmp.Or(successors[b]-successors[a], cmp.Compare(path.Base(a), path.Base(b)))
	})
	return all[:max(0, len(all)-maxUnverified())]
}
