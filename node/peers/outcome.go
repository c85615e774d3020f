package peers

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"muster/node/feature"
)

// The node that a client contacted writes the audit record, so it asks for the feature.Outcome of a forwarded request.
const (
	wantOutcomeHeader = "Muster-Want-Outcome"
	changedHeader     = "Muster-Changed" // one escaped target per value
	failureTrailer    = "Muster-Failure" // an HTTP status
	auditedHeader     = "Muster-Audited" // a voter writes the record instead of the confined node
)

// reportOutcome wraps the handler of a forwarded request so that the response carries its outcome.
func reportOutcome(rt *feature.Route, h feature.Handler) feature.Handler {
	inner := withHandler(*rt, h)
	return func(w http.ResponseWriter, r *http.Request) error {
		if r.Header.Get(wantOutcomeHeader) == "" {
			return h(w, r)
		}
		ctx, outcome := feature.WithOutcome(r.Context())
		inner.ServeHTTP(&feature.ResponseTracker{ResponseWriter: w, OnBegin: func(int) {
			targets, _ := outcome.Result()
			for _, t := range targets {
				w.Header().Add(changedHeader, url.QueryEscape(t))
			}
			if rt.Audit == feature.AuditAtEnd {
				w.Header().Add("Trailer", failureTrailer)
			}
		}}, r.WithContext(ctx))
		if _, failure := outcome.Result(); failure != 0 {
			w.Header().Set(failureTrailer, strconv.Itoa(failure))
		}
		return nil
	}
}

// passOnOutcome is CopyResponse for a response of reportOutcome. The outcome goes to ctx instead of the client.
func passOnOutcome(ctx context.Context, w http.ResponseWriter, response *http.Response) {
	for _, escaped := range response.Header.Values(changedHeader) {
		if target, err := url.QueryUnescape(escaped); err == nil {
			feature.ReportChanged(ctx, target)
		}
	}
	if response.Header.Get(auditedHeader) != "" {
		feature.OutcomeOf(ctx).Delegate()
	}
	response.Header.Del(changedHeader)
	response.Header.Del(auditedHeader)
	complete := CopyResponse(w, response)
	if failure, err := strconv.Atoi(response.Trailer.Get(failureTrailer)); err == nil && failure >= http.StatusBadRequest {
		feature.OutcomeOf(ctx).Fail(failure)
	} else if !complete {
		feature.OutcomeOf(ctx).Fail(http.StatusServiceUnavailable)
	}
}
