package events

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/lib/shorten"
)

const (
	burst       = 5 // similar events that are stored before they are summarized
	firstPeriod = time.Minute
	maxPeriod   = time.Hour

	reservedPerShare = 10  // a share may queue this many events even if others have filled the queue
	maxMessage       = 200 // bytes; leaves space for a summary in a record's action
)

// Report is something that the leader has observed.
type Report struct {
	Kind    Kind
	Subject string
	Group   string // of a framework
	User    string // the author, if there is one
	Topic   string // the reports of a subject are similar if they have the same topic
	Message string
	Failed  bool
}

// series counts the similar reports of one period.
type series struct {
	allowed int // further reports that are stored
	period  time.Duration
	end     time.Time

	omitted int
	last    audit.Record // the latest omitted report
}

// queue holds the events that are not stored yet, and limits their rate. It reads no clock. The zero value is empty.
type queue struct {
	records []audit.Record
	byShare map[string]int
	series  map[Report]*series // the keys have no message
	dropped int
}

func (q *queue) add(now time.Time, r Report) {
	owner := ownerOf(r.Kind, r.Subject)
	if r.Kind == Framework {
		owner = groupOwner(r.Group)
	}
	record := audit.Record{
		ID: rand.Text()[:16], Time: now.UTC(), User: cmp.Or(r.User, acl.BuiltInPrincipal), Status: http.StatusOK,
		Target: r.Subject, Action: shorten.Text(r.Message, maxMessage),
		Event: audit.EventInfo{Kind: string(r.Kind), Owner: owner, Failed: r.Failed},
	}

	r.Message = ""
	s := q.series[r]
	if s == nil {
		if q.series == nil {
			q.series = map[Report]*series{}
		}
		s = &series{allowed: burst, period: firstPeriod, end: now.Add(firstPeriod)}
		q.series[r] = s
	}
	if s.allowed > 0 {
		s.allowed--
		q.push(record)
		return
	}
	s.omitted++
	s.last = record
}

func (q *queue) push(r audit.Record) {
	share := r.Event.Share()
	count := q.byShare[share]
	if count >= audit.MaxEventsPerShare || (count >= reservedPerShare && len(q.records) >= audit.MaxEvents) {
		q.dropped++
		return
	}
	if q.byShare == nil {
		q.byShare = map[string]int{}
	}
	q.byShare[share]++
	q.records = append(q.records, r)
}

// summarize queues a summary for each period that has ended. It returns the end of the next one, or the zero time.
func (q *queue) summarize(now time.Time) (next time.Time) {
	for key, s := range q.series {
		ended := !now.Before(s.end)
		if ended && s.omitted == 0 {
			delete(q.series, key)
			continue
		}
		if ended {
			if s.omitted > 1 {
				s.last.Action += fmt.Sprintf(" (and %d similar in the last %v)", s.omitted-1, s.period)
			}
			q.push(s.last)
			period := min(2*s.period, maxPeriod)
			*s = series{period: period, end: now.Add(period)}
		}
		if next.IsZero() || s.end.Before(next) {
			next = s.end
		}
	}
	return next
}

// batch returns the oldest events, which stay queued until remove is called.
func (q *queue) batch() []audit.Record {
	return slices.Clone(q.records[:min(len(q.records), audit.MaxBatch)])
}

func (q *queue) remove(batch []audit.Record) {
	for _, r := range batch {
		share := r.Event.Share()
		q.byShare[share]--
		if q.byShare[share] == 0 {
			delete(q.byShare, share)
		}
	}
	q.records = q.records[len(batch):]
	if len(q.records) == 0 {
		q.records = nil
	}
}
