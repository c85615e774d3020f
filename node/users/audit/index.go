package audit

import (
	"context"
	"strconv"
	"strings"
	"time"

	"muster/node/feature"
	"muster/offers/lib/recent"
)

// index holds the keys of the log, so that a batch need not read the stored records.
type index struct {
	term       uint64                             // another leader may have written since then
	byFailure  map[bool]recent.ByConsumer[string] // the verified records, by user
	ids        map[string]bool                    // of the verified records
	unverified map[string]string                  // the user by key
	events     recent.ByConsumer[string]          // by share
	arrival    int64                              // the latest time of arrival in any key
}

func newIndex(term uint64, stored map[string][]byte) *index {
	x := &index{
		term: term, byFailure: map[bool]recent.ByConsumer[string]{false: {}, true: {}},
		ids: map[string]bool{}, unverified: map[string]string{}, events: recent.ByConsumer[string]{},
	}
	newest := ""
	for key, value := range stored {
		x.add(key, userOf(value))
		newest = max(newest, Position(key))
	}
	if newest != "" {
		x.arrival, _ = strconv.ParseInt(newest[:16], 16, 64) // 0 if the key is damaged
	}
	return x
}

// nextArrival returns the time of arrival for a batch. It increases even if a clock is set back, so that a reader can
// continue after the last Position that it has seen.
func (x *index) nextArrival(now time.Time) int64 {
	x.arrival = max(now.UnixNano(), x.arrival+1)
	return x.arrival
}

func (x *index) add(key, user string) {
	if strings.HasPrefix(key, unverifiedPrefix) {
		x.unverified[key] = user
		return
	}
	if rest, isEvent := strings.CutPrefix(key, eventPrefix); isEvent {
		share, _, _ := strings.Cut(rest, "/")
		x.events.Add(share, key)
	} else {
		x.byFailure[strings.HasPrefix(key, failedPrefix)].Add(user, key)
	}
	x.ids[idOf(key)] = true
}

func idOf(key string) string { return key[strings.LastIndex(key, "/")+1:] }

// update commits an edit, which must make the same changes to the log and to its index.
func (l *Log) update(ctx context.Context, edit func(*feature.Tx[Record], *index)) error {
	return l.table.Update(ctx, func(tx *feature.Tx[Record]) error {
		if term := l.terms.Current().Number; l.index == nil || l.index.term != term {
			l.index = newIndex(term, tx.Encoded())
		}
		edit(tx, l.index)
		err := tx.Commit(ctx)
		if err != nil {
			l.index = nil
		}
		return err
	})
}
