package encode

import (
	"iter"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"muster/offers/mesos"
)

// An unthrottled response is encoded in parallel. encoders is the maximum number of goroutines, and blockRuns is the
// number of slices that each takes at a time.
const (
	encoders  = 4
	blockRuns = 16
)

// elementFunc appends one encoded element of a list. It is not safe for concurrent use.
type elementFunc[T any] func(dst []byte, x T) []byte

// encodedRun records the offset of each element in the encoding of a run, which is an immutable slice of the view. When
// one element changes, the view replaces the whole run. The offsets allow the unchanged elements to be copied instead
// of encoded again.
type encodedRun struct {
	elements    any      // the []T
	ends        []uint32 // the offset at which each element ends
	first, last any      // the run's first and last elements, used as keys in Cache.byEnd
}

// partsOf yields the encoded elements of a list in the view, one run (immutable slice) at a time. encoder is called
// once per goroutine. The elements must be immutable, and lists with different encoders must not share elements.
func partsOf[T comparable](e *Cache, runs iter.Seq[[]T], encoder func() elementFunc[T]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if e != nil && !e.pace.rests {
			encodeAhead(e, runs, encoder)
		}
		one := encoder()
		for run := range runs {
			if !yield(runPart(e, run, one)) {
				return
			}
		}
	}
}

func runPart[T comparable](e *Cache, run []T, one elementFunc[T]) (b []byte) {
	if e == nil {
		prefetch(run)
		for _, x := range run {
			b = one(b, x)
		}
		return b
	}
	p := e.parts[&run[0]]
	if p == nil {
		p = encodeRun(e, &e.writers[0], run, one, e.pace)
		e.addRun(&run[0], p)
	}
	return e.use(p)
}

// encodeRun encodes a slice of elements into a new part. It does not modify e.
func encodeRun[T comparable](e *Cache, to *chunkWriter, run []T, one elementFunc[T], pace *Throttle) *part {
	r := &encodedRun{elements: run, ends: make([]uint32, len(run)), first: run[0], last: run[len(run)-1]}
	previous := e.byEnd[r.first]
	if previous == nil {
		previous = e.byEnd[r.last]
	}
	var old []T
	if previous != nil {
		old, _ = previous.run.elements.([]T)
	} else {
		prefetch(run)
	}
	b := to.add(func(dst []byte) []byte {
		for i, x := range run {
			if at := slices.Index(old, x); at >= 0 {
				dst = append(dst, previous.element(at)...)
			} else {
				dst = one(dst, x)
				pace.Yield()
			}
			r.ends[i] = uint32(len(dst))
		}
		return dst
	})
	return &part{b: b, in: e.in, run: r}
}

// element returns the encoded bytes of the i-th list element in the part.
func (p *part) element(i int) []byte {
	if i == 0 {
		return p.b[:p.run.ends[0]]
	}
	return p.b[p.run.ends[i-1]:p.run.ends[i]]
}

func (e *Cache) addRun(of any, p *part) {
	e.parts[of], e.byEnd[p.run.first], e.byEnd[p.run.last] = p, p, p
}

// unindexRun removes a part's entries from the byEnd index, except those that already point to a newer part.
func (e *Cache) unindexRun(p *part) {
	for _, end := range []any{p.run.first, p.run.last} {
		if e.byEnd[end] == p {
			delete(e.byEnd, end)
		}
	}
}

// prefetch loads the scattered fields of a run of tasks into the CPU cache. In a short loop the cache misses overlap,
// whereas an encoder waits for them one at a time.
func prefetch[T any](run []T) {
	tasks, _ := any(run).([]*mesos.Task)
	var sum int
	for _, t := range tasks {
		sum += len(t.GetResources()) + len(t.GetStatuses()) + int(t.GetState())
		for _, s := range [...]string{
			t.GetName(), t.GetTaskId().GetValue(), t.GetFrameworkId().GetValue(), t.GetAgentId().GetValue(),
		} {
			if s != "" {
				sum += int(s[0])
			}
		}
	}
	runtime.KeepAlive(sum) // otherwise the compiler drops the loads
}

// encodeAhead encodes the slices that are not cached yet in parallel. It does nothing if there are only a few.
func encodeAhead[T comparable](e *Cache, runs iter.Seq[[]T], encoder func() elementFunc[T]) {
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
					made[at] = encodeRun(e, &e.writers[i], missing[at], one, own)
				}
			}
		})
	}
	all.Wait()
	if r := broken.Load(); r != nil {
		panic(*r) // propagate the panic to the request's goroutine
	}
	for i, run := range missing {
		e.addRun(&run[0], made[i])
	}
}
