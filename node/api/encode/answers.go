package encode

import (
	"context"
	"sync/atomic"
	"time"
)

// keepParts is how long the encoded parts of a response are cached for the next response of the same kind.
const keepParts = 30 * time.Second

// Answers builds the responses that describe the whole cluster. It builds one at a time and uses at most a tenth of a
// CPU under sustained load, so that many readers slow the master's core no more than one does. Requests that were
// already waiting when a response of their kind was started share that response. The encoded parts of a response are
// cached, because most of them are unchanged in the next one.
type Answers struct {
	asked atomic.Uint64 // number of requests so far

	turn  chan struct{} // held while a response is built; guards the fields below
	pace  Pace
	kinds map[string]*Cache
}

// NewAnswers returns the Answers for one API.
func NewAnswers() *Answers {
	return &Answers{turn: make(chan struct{}, 1), kinds: map[string]*Cache{}}
}

// Make waits for its turn and returns the body that fill builds, or one that was built for another request of the same
// kind in the meantime. The number of kinds must be small. Kind "" disables caching and sharing. The body is valid
// until done is called. On error, the caller must not call done.
func (a *Answers) Make(ctx context.Context, kind string, fill func(*Cache) ([][]byte, error)) (body [][]byte, done func(), err error) {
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

func (a *Answers) evict(kind string, e *Cache) {
	a.turn <- struct{}{}
	defer func() { <-a.turn }()
	if a.kinds[kind] == e {
		delete(a.kinds, kind)
		e.release()
	}
}
