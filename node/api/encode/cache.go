package encode

import (
	"maps"
	"runtime"
	"time"
)

// Cache holds the latest response of one kind, or the one being built, and its encoded parts. A nil Cache caches
// nothing.
type Cache struct {
	pace    *Pace
	parts   map[any]*part
	byEnd   map[any]*part // cached parts, keyed by their first and last source elements
	in      *chunks       // the memory to which new parts are written
	writers []chunkWriter // one per encoder goroutine; all write to the chunks in field in
	free    freeList      // memory released by earlier responses
	answer  uint64        // sequence number of the response
	used    int           // number of parts in the response
	size    int           // total size of the cached parts, in bytes
	expiry  *time.Timer

	body  [][]byte
	of    *chunks // older memory that holds body and the parts not yet moved
	asked uint64  // request count (Answers.asked) when building of body started
}

type part struct {
	b      []byte
	in     *chunks
	answer uint64      // number of the last response that used this part
	run    *encodedRun // element offsets; nil unless the part encodes a slice of the view
}

func newCache(p *Pace) *Cache {
	e := &Cache{pace: p, parts: map[any]*part{}, byEnd: map[any]*part{}}
	e.renew()
	e.of = e.in
	return e
}

// renew allocates a fresh set of chunks for the parts that are encoded from now on.
func (e *Cache) renew() {
	e.in = newChunks(&e.free)
	e.writers = make([]chunkWriter, min(runtime.GOMAXPROCS(0), encoders))
	for i := range e.writers {
		e.writers[i].to = e.in
	}
}

// Part returns the output of encode, or its cached output from the previous response. The parameter `of` is the cache
// key. It is the address of the source data, which must be an immutable message or slice of the view.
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
		e.pace.Pause()
	}
	return p.b
}

// Pause yields the CPU if the response has been running for too long. Call it during long work between two parts.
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
