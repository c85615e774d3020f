package encode

import (
	"encoding/json"
	"iter"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// Writer writes JSON incrementally. The state of the largest clusters is hundreds of megabytes, and building it from
// maps would take several times that memory and require sorting their keys. The output is stored in chunks, because a
// single growing slice would be copied repeatedly.
type Writer struct {
	b         []byte
	full      [][]byte // completed output chunks; b is the chunk being written
	due       bool     // a comma is needed before the next item
	PartCache *Cache   // caches encoded parts; may be nil
	last      *sums    // cache of the last resource list written, shared between writers; may be nil
	pool      resourcePool
}

// chunkSize is the size in bytes at which a chunk is considered full.
const chunkSize = 1 << 20

// Chunks returns the output.
func (w *Writer) Chunks() [][]byte { return append(w.full, w.b) }

// join appends b to a list of slices. If b directly follows the last slice in memory, it extends that slice instead.
func join(list [][]byte, b []byte) [][]byte {
	if len(list) > 0 && len(b) > 0 {
		last := list[len(list)-1]
		if rest := last[len(last):cap(last)]; len(rest) >= len(b) && &rest[0] == &b[0] {
			list[len(list)-1] = last[:len(last)+len(b)]
			return list
		}
	}
	return append(list, b)
}

// sep writes a comma, if one is needed, before an object key or an array element.
func (w *Writer) sep() {
	if w.due {
		w.b = append(w.b, ',')
	}
	w.due = true
}

func (w *Writer) open(c byte) {
	w.sep()
	w.b = append(w.b, c)
	w.due = false
}

// close closes an object or array. It starts a new chunk if the current one is full.
func (w *Writer) close(c byte) {
	if len(w.b) >= chunkSize {
		w.full = join(w.full, w.b)
		w.b = make([]byte, 0, chunkSize+chunkSize/16)
	}
	w.b = append(w.b, c)
	w.due = true
}

// Key writes the key of the value that follows.
func (w *Writer) Key(name string) *Writer {
	w.Str(name)
	w.b = append(w.b, ':')
	w.due = false
	return w
}

// Object writes a JSON object whose contents are written by fill. Array does the same for a JSON array.
func (w *Writer) Object(fill func()) {
	w.open('{')
	fill()
	w.close('}')
}

func (w *Writer) Array(fill func()) {
	w.open('[')
	fill()
	w.close(']')
}

// Put writes already encoded values or key-value pairs without copying them. b must start with the separating comma.
// Including the comma lets consecutive parts be contiguous in memory, so they can be sent as one slice.
func (w *Writer) Put(b []byte) {
	if len(b) == 0 {
		return
	}
	if !w.due {
		b = b[1:]
	}
	w.due = true
	if len(w.b) > 0 {
		w.full = join(w.full, w.b)
		w.b = w.b[len(w.b):]
	}
	w.full = join(w.full, b)
}

// EachRun calls a function to write each element of a list. The list is stored as a sequence of immutable slices,
// called runs. The output for each run is cached.
func EachRun[T comparable](w *Writer, lists iter.Seq[[]T], one func(*Writer, T)) {
	for part := range partsOf(w.PartCache, lists, func() elementFunc[T] {
		p := &Writer{last: &sums{}}
		return func(dst []byte, x T) []byte { return p.appendTo(dst, func(p *Writer) { one(p, x) }) }
	}) {
		w.Put(part)
	}
}

// Part writes the output of fill and caches it. The cache key, `of`, must be an immutable message or slice of the view.
func (w *Writer) Part(of any, fill func(*Writer)) {
	w.Put(w.PartCache.Part(of, func(dst []byte) []byte { return new(Writer).appendTo(dst, fill) }))
}

// appendTo resets w and appends the output of fill to dst. fill writes directly into the spare capacity of dst if it
// fits.
func (w *Writer) appendTo(dst []byte, fill func(*Writer)) []byte {
	w.b, w.full, w.due = dst[len(dst):], nil, true
	fill(w)
	// Concatenate the chunks before appending. Some chunks occupy the spare capacity of dst, so appending them one by
	// one could overwrite chunks that have not been copied yet.
	if len(w.full) > 0 {
		return append(dst, slices.Concat(w.Chunks()...)...)
	}
	return append(dst, w.b...)
}

// Str writes a string.
func (w *Writer) Str(s string) {
	w.sep()
	w.b = appendString(w.b, s)
}

// needsEscape marks the bytes that may need escaping in a JSON string.
var needsEscape = func() (table [256]bool) {
	for c := range table {
		table[c] = c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&'
	}
	return table
}()

func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if needsEscape[s[i]] {
			quoted, err := json.Marshal(s)
			if err != nil {
				return append(b, `""`...) // unreachable: every string can be marshaled
			}
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// Strs writes an array of strings.
func (w *Writer) Strs(texts []string) { List(w, texts, (*Writer).Str) }

// Bool writes true or false.
func (w *Writer) Bool(v bool) {
	w.sep()
	w.b = strconv.AppendBool(w.b, v)
}

// Int writes an integer.
func (w *Writer) Int(v int) {
	w.sep()
	w.b = strconv.AppendInt(w.b, int64(v), 10)
}

// Num writes a number, always with a decimal point, as Mesos does. Clients depend on that: uEngine's Java console casts
// numbers to double, and Python 2 scripts would use integer division. NaN and infinities are written as null.
func (w *Writer) Num(v float64) {
	w.sep()
	if math.IsNaN(v) || math.IsInf(v, 0) {
		w.b = append(w.b, "null"...)
		return
	}
	w.b = mesos.AppendFloat(w.b, v)
}

// Numbers writes an object of numbers, sorted by key.
func (w *Writer) Numbers(by map[string]float64) {
	w.Object(func() {
		for _, name := range slices.Sorted(maps.Keys(by)) {
			w.Key(name).Num(by[name])
		}
	})
}

// Message writes m in Mesos's JSON format, or null if it cannot be encoded.
func (w *Writer) Message(m proto.Message) {
	w.sep()
	if b, err := mesos.AppendJSON(w.b, m); err == nil {
		w.b = b
		return
	}
	w.b = append(w.b, "null"...)
}

// Field writes m under the given key, unless m is nil.
func (w *Writer) Field(name string, m proto.Message) {
	if !reflect.ValueOf(m).IsNil() { // ProtoReflect would allocate for a nil message
		w.Key(name).Message(m)
	}
}

// List writes a JSON array, calling the function `one` to write each element.
func List[T any](w *Writer, all []T, one func(*Writer, T)) {
	w.Array(func() {
		for _, x := range all {
			one(w, x)
		}
	})
}

// Messages writes an array of messages.
func Messages[M proto.Message](w *Writer, all []M) {
	List(w, all, func(w *Writer, m M) { w.Message(m) })
}
