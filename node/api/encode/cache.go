package encode

import (
	"maps"
	"runtime"
	"time"
)

// Cache holds the latest response for one type of request, along with the separately encoded parts of that response. A
// nil Cache caches nothing.
type Cache struct {
	pace    *Throttle
	parts   map[any]*part
	byEnd   map[any]*part // cached parts, keyed by their first and last source elements
	in      *chunks       // the memory to which new parts are written
	writers []chunkWriter // one writer per encoder goroutine; all share the same memory
	free    freeList      // memory released by earlier responses
	answer  uint64        // sequence number of the response
	used    int           // number of parts in the response
	size    int           // total size of the cached parts, in bytes
	expiry  *time.Timer

	body  [][]byte
	of    *chunks // older memory, which holds the body and any parts not yet copied to the new memory
	asked uint64  // value of ResponseBuilder.asked when the body started to be built
}

type part struct {
	b      []byte
	in     *chunks
	answer uint64      // sequence number of the last response that used this part
	run    *encodedRun // element offsets; nil unless the part encodes a slice of the view
}

func newCache(p *Throttle) *Cache {
	e := &Cache{pace: p, parts: map[any]*part{}, byEnd: map[any]*part{}}
	e.renew()
	e.of = e.in
	return e
}

// renew allocates new memory for the parts that are encoded from now on.
func (e *Cache) renew() {
	e.in = newChunks(&e.free)
	e.writers = make([]chunkWriter, min(runtime.GOMAXPROCS(0), encoders))
	for i := range e.writers {
		e.writers[i].to = e.in
	}
}

// Part calls encode and caches its output, or returns the output cached by the previous response. The cache key is a
// pointer to the source data, which must be an immutable message or slice of the view.
func (e *Cache) Part(of any, encode func(dst []byte) []byte) []byte {
	if e == nil {
		return encode(nil)
	}
	p := e.parts[of]
	if p == nil {
		p = &part{b: e.writers[0].add(encode), in: e.in}
		e.parts[of] = p
	}
	return e.use(p)
}

// use marks a part as used by the current response and returns its bytes.
func (e *Cache) use(p *part) []byte {
	if p.in != e.in {
		p.b, p.in = e.writers[0].add(func(dst []byte) []byte { return append(dst, p.b...) }), e.in
	}
	if p.answer != e.answer {
		p.answer = e.answer
		e.size += len(p.b)
		e.used++
		e.pace.Yield()
	}
	return p.b
}

// Yield yields the CPU if building the response has run too long without a break. Call it periodically during long
// computations.
func (e *Cache) Yield() {
	if e != nil {
		e.pace.Yield()
	}
}

// store caches a complete response. If more than half of the cache's memory is unused, the next response compacts the
// cache by copying the live parts to new memory.
func (e *Cache) store(body [][]byte) {
	e.body = body
	if e.used < len(e.parts) {
		maps.DeleteFunc(e.parts, func(_ any, p *part) bool {
			e.pace.Yield()
			if p.answer != e.answer && p.run != nil {
				e.unindexRun(p)
			}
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
