package encode

import (
	"iter"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"muster/offers/mesos"
)

// A response that is not throttled is encoded by up to encoders goroutines, each taking blockRuns runs at a time.
const (
	encoders  = 4
	blockRuns = 16
)

// Cache holds the latest response of one kind, or the one being built, and its encoded parts. A nil Cache caches
// nothing.
type Cache struct {
	pace    *Pace
	parts   map[any]*part
	in      *chunks       // the memory to which new parts are written
	writers []chunkWriter // one per encoder; they write to in
	free    freeList      // memory released by earlier responses
	answer  uint64        // sequence number of the response
	used    int           // number of parts in the response
	size    int           // total size of those parts, in bytes
	expiry  *time.Timer

	body  [][]byte
	of    *chunks // the memory of body, and of parts that have not been moved to in yet
	asked uint64  // the value of Answers.asked when body was started
}

type part struct {
	b      []byte
	in     *chunks
	answer uint64 // the last response that used it
}

func newCache(p *Pace) *Cache {
	e := &Cache{pace: p, parts: map[any]*part{}}
	e.renew()
	e.of = e.in
	return e
}

// renew makes new parts go to a fresh set of chunks.
func (e *Cache) renew() {
	e.in = newChunks(&e.free)
	e.writers = make([]chunkWriter, min(runtime.GOMAXPROCS(0), encoders))
	for i := range e.writers {
		e.writers[i].to = e.in
	}
}

// Part returns the output of encode, or its cached output from the previous response. The cache key, of, is the address
// of the source data, which must be an immutable message or run of the view.
func (e *Cache) Part(of any, encode func(dst []byte) []byte) []byte {
	if e == nil {
		return encode(nil)
	}
	p := e.parts[of]
	switch {
	case p == nil:
		p = &part{b: e.writers[0].add(encode), in: e.in}
		e.parts[of] = p
	case p.in != e.in:
		p.b, p.in = e.writers[0].add(func(dst []byte) []byte { return append(dst, p.b...) }), e.in
	}
	if p.answer != e.answer {
		p.answer = e.answer
		e.size += len(p.b)
		e.used++
		e.pace.Pause()
	}
	return p.b
}

// partsOf yields the encoded elements of each run of a list in the view. encoder is called once per goroutine.
func partsOf[T any](e *Cache, runs iter.Seq[[]T], encoder func() func(dst []byte, x T) []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if e != nil && !e.pace.rests {
			encodeAhead(e, runs, encoder)
		}
		one := encoder()
		for run := range runs {
			if !yield(e.Part(&run[0], func(dst []byte) []byte { return appendRun(dst, run, one, e.Pause) })) {
				return
			}
		}
	}
}

func appendRun[T any](dst []byte, run []T, one func(dst []byte, x T) []byte, pause func()) []byte {
	if tasks, ok := any(run).([]*mesos.Task); ok {
		prefetch(tasks)
	}
	for _, x := range run {
		dst = one(dst, x)
		pause()
	}
	return dst
}

// prefetch loads the tasks' scattered fields into the CPU cache. In a short loop the cache misses overlap, whereas an
// encoder waits for them one at a time.
func prefetch(tasks []*mesos.Task) {
	var sum int
	for _, t := range tasks {
		sum += len(t.GetResources()) + len(t.GetStatuses()) + int(t.GetState())
		for _, s := range [...]string{
			t.GetName(), t.GetTaskId().GetValue(), t.GetFrameworkId().GetValue(), t.GetAgentId().GetValue(), t.GetUser(),
		} {
			if s != "" {
				sum += int(s[0])
			}
		}
	}
	runtime.KeepAlive(sum) // otherwise the compiler drops the loads
}

// encodeAhead encodes the uncached runs in parallel, if there are many.
func encodeAhead[T any](e *Cache, runs iter.Seq[[]T], encoder func() func(dst []byte, x T) []byte) {
	var missing [][]T
	for run := range runs {
		if e.parts[&run[0]] == nil {
			missing = append(missing, run)
		}
	}
	if len(missing) <= blockRuns {
		return
	}
	made := make([]*part, len(missing))
	var (
		next   atomic.Int64
		all    sync.WaitGroup
		broken atomic.Pointer[any]
	)
	for i := range e.writers {
		all.Go(func() {
			defer func() {
				if r := recover(); r != nil {
					broken.Store(&r)
				}
			}()
			one, own := encoder(), ownPace()
			for {
				end := int(next.Add(blockRuns))
				if end-blockRuns >= len(missing) {
					return
				}
				for at := end - blockRuns; at < min(end, len(missing)); at++ {
					b := e.writers[i].add(func(dst []byte) []byte { return appendRun(dst, missing[at], one, own.Pause) })
					made[at] = &part{b: b, in: e.in}
				}
			}
		})
	}
	all.Wait()
	if r := broken.Load(); r != nil {
		panic(*r) // propagate to the request's goroutine
	}
	for i, run := range missing {
		e.parts[&run[0]] = made[i]
	}
}

// Pause yields the CPU if that is due. Long-running work between two parts should call it.
func (e *Cache) Pause() {
	if e != nil {
		e.pace.Pause()
	}
}

// store caches a complete response. If more than half of the memory in its chunks is unused, the next response moves
// the live parts to new chunks.
func (e *Cache) store(body [][]byte) {
	e.body = body
	if e.used < len(e.parts) {
		maps.DeleteFunc(e.parts, func(_ any, p *part) bool {
			e.pace.Pause()
			return p.answer != e.answer
		})
	}
	e.free.limit(e.size)
	if e.of != e.in {
		e.of.release()
		e.of = e.in
	}
	if e.in.used.Load() > int64(2*e.size+minChunk) {
		e.renew()
	}
}

// read returns the latest response, which is valid until done is called.
func (e *Cache) read() (body [][]byte, done func(), err error) {
	e.of.hold()
	return e.body, e.of.release, nil
}

// release frees all cached data.
func (e *Cache) release() {
	e.free.limit(0)
	if e.of != e.in {
		e.of.release()
	}
	e.in.release()
}
