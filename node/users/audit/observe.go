package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/feature"
)

// Observe wraps h, which serves one request to a route, so that it calls add with the request's record. caller has the
// fields that identify the caller.
//
// The record is added when the response begins, so that a long session appears immediately, unless the route declares
// feature.AuditAtEnd.
func Observe(rt *feature.Route, caller Record, add func(Record), h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, outcome := feature.WithOutcome(r.Context())
		o := &observer{record: caller, outcome: outcome, add: add}
		o.record.Time, o.record.Action = time.Now().UTC(), r.Method+" "+r.URL.Path+safeQuery(r.URL.Query())
		r = r.WithContext(context.WithValue(ctx, observerKey{}, o))
		if r.Body != nil && r.Body != http.NoBody {
			r.Body = struct {
				io.Reader
				io.Closer
			}{io.TeeReader(r.Body, &o.body), r.Body}
		}
		response := &feature.ResponseTracker{ResponseWriter: w, OnBegin: func(status int) {
			if rt.Audit != feature.AuditAtEnd || status >= http.StatusBadRequest {
				o.finish(status)
			}
		}}
		status := http.StatusInternalServerError // if h panics
		defer func() { o.finish(status) }()
		h.ServeHTTP(response, r)
		status = cmp.Or(response.Status, http.StatusOK)
	})
}

// safeQuery returns the query parameters that are known to hold no secrets.
func safeQuery(q url.Values) string {
	var parts []string
	for _, key := range []string{
		"id", "name", "service", "node", "host", "index", "level", "scale", "wipe", "force", "group", "path", "erase",
	} {
		for _, value := range q[key] {
			parts = append(parts, key+"="+value)
		}
	}
	if parts == nil {
		return ""
	}
	return "?" + strings.Join(parts, "&")
}

type observerKey struct{}

// observer completes the record of one request.
type observer struct {
	record  Record
	outcome *feature.Outcome
	add     func(Record)
	body    prefixBuffer
	isCall  bool     // the body is a Mesos call, which RecordCall has described
	inCall  []string // the call's targets
	done    bool
}

func (o *observer) finish(status int) {
	if o.done || o.outcome.Delegated() {
		return
	}
	targets, failure := o.outcome.Result()
	if len(targets) == 0 && !o.isCall { // the request did not reach its handler
		targets = jsonTargets(o.body.bytes())
	}
	o.done, o.record.Status, o.record.ID = true, cmp.Or(failure, status), rand.Text()[:16]
	o.record.Target = strings.Join(slices.Concat(strings.Fields(o.record.Target), targets, o.inCall), " ")
	o.add(o.record)
}

// RecordCall describes the request by the Mesos call in its body, or excludes it from the log if the call changes
// nothing. It must be called on the handler's goroutine.
func RecordCall(r *http.Request, call proto.Message) {
	o, observed := r.Context().Value(observerKey{}).(*observer)
	if !observed {
		return
	}
	m := call.ProtoReflect()
	field := m.Descriptor().Fields().ByName("type")
	if field == nil || field.Enum() == nil {
		return
	}
	kind := string(field.Enum().Values().ByNumber(m.Get(field).Enum()).Name())
	if o.done = !callChanges(string(m.Descriptor().ParentFile().Package().Name()), kind); !o.done {
		o.isCall, o.record.Action, o.inCall = true, kind, callTargets(m, nil)
	}
}

// NewCallRecord returns a record with the action and targets of a call that did not arrive over HTTP. It returns false
// if the call does not belong in the log.
func NewCallRecord(call proto.Message) (Record, bool) {
	m := call.ProtoReflect()
	kind := string(m.Descriptor().Name())
	if field := m.Descriptor().Fields().ByName("type"); field != nil && field.Enum() != nil {
		if value := field.Enum().Values().ByNumber(m.Get(field).Enum()); value != nil {
			kind = string(value.Name())
		}
	}
	if !callChanges(string(m.Descriptor().ParentFile().Package().Name()), kind) {
		return Record{}, false
	}
	targets := strings.Join(callTargets(m, nil), " ")
	return Record{ID: rand.Text()[:16], Time: time.Now().UTC(), Action: kind, Target: targets}, true
}

// callChanges reports whether a call of the master, agent or scheduler API belongs in the log. Frameworks make
// thousands of calls per second, so only those about the framework itself are recorded.
func callChanges(api, kind string) bool {
	if api == "scheduler" {
		return kind == "SUBSCRIBE" || kind == "UPDATE_FRAMEWORK" || kind == "TEARDOWN"
	}
	reads := []string{"SUBSCRIBE", "LIST_FILES", "READ_FILE", "ATTACH_CONTAINER_OUTPUT"}
	return !strings.HasPrefix(kind, "GET_") && !strings.HasPrefix(kind, "WAIT_") && !slices.Contains(reads, kind)
}

// prefixBuffer keeps the beginning of a request body. A handler may read the body on another goroutine.
type prefixBuffer struct {
	mu   sync.Mutex
	data []byte
}

const maxPrefix = 64 << 10

func (b *prefixBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.data = append(b.data, p[:min(len(p), maxPrefix-len(b.data))]...)
	return len(p), nil
}

func (b *prefixBuffer) bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return bytes.Clone(b.data)
}
