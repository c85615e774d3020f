package audit

import (
	"context"
	"fmt"
	"net/url"
	"path"
	"strings"
	"time"

	"muster/node/feature"
)

// The log also holds what the leader has observed, such as the result of a deployment. These events have their own
// limit, so they never displace a request. A key is eventPrefix, the share, "/", the position, "/" and the record's ID.
const (
	eventPrefix = "event/"

	MaxEventsPerShare = 1000
	MaxEvents         = 5000
)

// EventInfo is the part of a record that only an event has. Its Target is the subject, and its Action the message.
type EventInfo struct {
	Kind   string `json:"kind"`            // of the subject
	Owner  string `json:"owner,omitempty"` // a path that the subject's group contains, such as /shop/web
	Failed bool   `json:"failed,omitempty"`
}

// Share names the events that displace each other: those of a top-level group about one kind of subject. Failures are
// a share of their own.
func (e EventInfo) Share() string {
	group, _, nested := strings.Cut(strings.TrimPrefix(e.Owner, "/"), "/")
	if !nested {
		group = ""
	}
	return fmt.Sprintf("%s,%s,%t", url.PathEscape(group), e.Kind, e.Failed)
}

// IsEvent reports whether the record describes an event instead of a request.
func (r Record) IsEvent() bool { return r.Event.Kind != "" }

// AppendEvents is Append for events.
func (l *Log) AppendEvents(ctx context.Context, records []Record) error {
	if len(records) > MaxBatch {
		return errBatchTooLarge
	}
	return l.update(ctx, func(tx *feature.Tx[Record], x *index) {
		arrival := x.nextArrival(time.Now())
		for i, r := range records {
			if x.ids[r.ID] {
				continue // an earlier attempt was committed after all
			}
			key := fmt.Sprintf("%s%s/%016x%02x/%s", eventPrefix, r.Event.Share(), arrival, i, r.ID)
			tx.Put(key, r.clipped())
			x.add(key, r.User)
		}
		for _, key := range evict(x.events, MaxEventsPerShare, MaxEvents) {
			tx.Delete(key)
			delete(x.ids, idOf(key))
		}
	})
}

const positionLength = 16 + 2 // the time of arrival and the index in the batch, in hexadecimal

// Position returns the part of a key that sorts the records in the order in which they were stored.
func Position(key string) string {
	if !strings.HasPrefix(key, unverifiedPrefix) {
		key = path.Dir(key)
	}
	position := path.Base(key)
	if len(position) < positionLength {
		return ""
	}
	return position[:positionLength]
}
