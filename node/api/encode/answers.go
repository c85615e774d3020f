package encode

import (
	"context"
	"sync/atomic"
	"time"
)

// keepParts is how long the encoded parts of a response stay cached for reuse by later responses.
const keepParts = 30 * time.Second

// ResponseBuilder builds the large API responses that describe the whole cluster. So that many readers do not slow down
// the leader, it builds one response at a time and uses at most a tenth of a CPU under sustained load.
//
// Identical requests that are waiting at the same time share one response. The encoded parts of a response are cached,
// because the next response can reuse most of them.
type ResponseBuilder struct {
	asked atomic.Uint64 // number of requests so far

	turn  chan struct{} // held while a response is built; guards the fields below
	pace  Throttle
	kinds map[string]*Cache
}

// NewResponseBuilder returns a response builder with an empty cache. Each API needs one.
func NewResponseBuilder() *ResponseBuilder {
	return &ResponseBuilder{turn: make(chan struct{}, 1), kinds: map[string]*Cache{}}
}

// Build calls fill to build a response body. Only one body is built at a time, so Build may have to wait.
//
// kind is a cache key that identifies the type of response. There must be only a few distinct keys, and "" disables
// caching. If another request builds a body with the same key while Build waits, Build returns that body.
//
// The body is valid until the caller calls done. On error, the caller must not call done.
func (a *ResponseBuilder) Build(ctx context.Context, kind string, fill func(*Cache) ([][]byte, error)) (body [][]byte, done func(), err error) {
	number := a.asked.Add(1)
	select {
	case a.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
	defer func() { <-a.turn }()
	if e := a.kinds[kind]; e != nil && e.asked >= number {
		return e.read()
	}
	if ctx.Err() != nil {
		return nil, nil, context.Cause(ctx)
	}
	a.pace.Begin()
	defer a.pace.End()
	if kind == "" {
		body, err = fill(nil)
		return body, func() {}, err
	}
	e := a.kinds[kind]
	if e == nil {
		e = newCache(&a.pace)
		a.kinds[kind] = e
		e.expiry = time.AfterFunc(keepParts, func() { a.evict(kind, e) })
	}
	e.answer, e.used, e.size = e.answer+1, 0, 0
	asked := a.asked.Load()
	if body, err = fill(e); err != nil {
		return nil, nil, err
	}
	e.store(body)
	e.asked = asked
	e.expiry.Reset(keepParts)
	return e.read()
}

func (a *ResponseBuilder) evict(kind string, e *Cache) {
	a.turn <- struct{}{}
	defer func() { <-a.turn }()
	if a.kinds[kind] == e {
		delete(a.kinds, kind)
		e.release()
	}
}
