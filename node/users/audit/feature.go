package audit

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"muster/node/feature"
)

const maxBatchBody = 1 << 20 // bytes

// Feature is the audit log as a feature.Feature. Each node queues its records, and the leader stores them.
type Feature struct {
	*Queue
	stored *Log
	limit  feature.MemberLimit

	// NamesIn returns the value of Record.Names. It must be set before the feature serves requests, or stay nil.
	NamesIn func(Record) string
}

// New returns the feature of a node that stores undelivered records in queueFile.
func New(queueFile string, terms *feature.Terms, client feature.Client, log *slog.Logger) *Feature {
	send := func(ctx context.Context, records []Record) error {
		_, err := feature.Call[struct{}](ctx, client, feature.Request{Method: http.MethodPost, Path: Path}, records)
		return err
	}
	return &Feature{
		Queue: NewQueue(queueFile, send, log), stored: NewLog(terms), limit: feature.MemberLimit{Interval: batchInterval},
	}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{
		{Pattern: "GET " + Path, Handle: feature.JSON(f.list), Forwarders: feature.Operators, Receive: f.flushBefore},
		{
			Pattern: "POST " + Path, Handle: f.limit.WrapConfined(feature.JSONBody(f.appendBatch)),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true, MaxBody: maxBatchBody,
		},
	}
}

// Log returns the stored log.
func (f *Feature) Log() *Log { return f.stored }

// Lead implements feature.Feature.
func (*Feature) Lead(*feature.Term) {}

// Gauges reports this node's undelivered records.
func (f *Feature) Gauges(emit func(string, float64)) {
	waiting, dropped := f.Stats()
	emit("audit/records_waiting", float64(waiting))
	emit("audit/records_dropped", float64(dropped))
}

// flushBefore wraps next so that a client sees the records of its own earlier requests to this node.
func (f *Feature) flushBefore(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if err := f.Flush(r.Context()); err != nil {
			return feature.Errorf(http.StatusServiceUnavailable, "failed to deliver this node's audit records: %w", err)
		}
		return next(w, r)
	}
}

func (f *Feature) appendBatch(r *http.Request, records []Record) (any, error) {
	from := feature.SenderOf(r)
	for i := range records {
		record := &records[i]
		if !from.Trusted {
			record.Node = from.Name // a worker cannot report in another node's name
		}
		record.Event = EventInfo{}
		record.Names = ""
		if f.NamesIn != nil {
			record.Names = f.NamesIn(record.clipped())
		}
	}
	if from.Confined {
		return struct{}{}, f.stored.appendUnverified(r.Context(), from.Peer, records)
	}
	return struct{}{}, f.stored.Append(r.Context(), records)
}

func (f *Feature) list(r *http.Request) (_ any, err error) {
	params := r.URL.Query()
	q := Query{User: params.Get("user")}
	if text := params.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 0 {
			return nil, fmt.Errorf("%w: limit: %.40q is not a number of records", feature.ErrRefused, text)
		}
	}
	if text := params.Get("since"); text != "" {
		if q.Since, err = time.Parse(time.RFC3339, text); err != nil {
			return nil, fmt.Errorf("%w: since: %.40q is not a time such as 2026-01-31T08:00:00Z",
				feature.ErrRefused, text)
		}
	}
	return f.stored.List(q)
}
