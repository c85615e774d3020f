package encode

import (
	"encoding/json"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// Writer appends JSON. The state of the largest clusters is hundreds of megabytes;
// maps of it would take several times that, and sorting their keys. A slice that grew
// to it would be copied several times over, so it is kept in chunks.
type Writer struct {
	b    []byte
	full [][]byte // before b
	due  bool     // a comma, before what follows
	Kept *Cache   // keeps parts; may be nil
	last *sums    // written by it or the writer before; may be nil
}

// chunkSize is from where on a chunk is full, in bytes.
const chunkSize = 1 << 20

// Chunks returns all that was written.
func (w *Writer) Chunks() [][]byte { return append(w.full, w.b) }

// join adds b to a list of pieces: to the last one, if it follows that in memory.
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

// sep writes the comma that is due before a name, or before a value in an array.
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

// close ends what open began, in a new chunk if this one is full.
func (w *Writer) close(c byte) {
	if len(w.b) >= chunkSize {
		w.full = join(w.full, w.b)
		w.b = make([]byte, 0, chunkSize+chunkSize/16)
	}
	w.b = append(w.b, c)
	w.due = true
}

// Key writes the name of the value that follows.
func (w *Writer) Key(name string) *Writer {
	w.Str(name)
	w.b = append(w.b, ':')
	w.due = false
	return w
}

// Object writes {…}, and array […], with what fill writes.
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

// Put writes values, or names and values, that are encoded already, without a copy. They
// begin with the comma that parts them from what is before them: so parts that follow each
// other in an answer do so in memory, too, and are one piece.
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

// EachRun writes what one writes of each run of a view.
func EachRun[T any](w *Writer, lists iter.Seq[[]T], one func(*Writer, T)) {
	for part := range partsOf(w.Kept, lists, func() func([]byte, T) []byte {
		var last sums
		return func(dst []byte, x T) []byte {
			return appended(dst, &last, func(p *Writer) { one(p, x) })
		}
	}) {
		w.Put(part)
	}
}

// Part writes what fill writes of a message or a run that is never modified.
func (w *Writer) Part(of any, fill func(*Writer)) {
	w.Put(w.Kept.Part(of, func(dst []byte) []byte { return appended(dst, nil, fill) }))
}

// appended returns dst with what fill writes, which is in its place already where there
// was room.
func appended(dst []byte, last *sums, fill func(*Writer)) []byte {
	p := Writer{b: dst[len(dst):], due: true, last: last}
	fill(&p)
	if len(p.full) > 0 { // some chunks lie in the spare capacity of dst, where appending another would overwrite them
		return append(dst, slices.Concat(p.Chunks()...)...)
	}
	return append(dst, p.b...)
}

// Str writes a text.
func (w *Writer) Str(s string) {
	w.sep()
	w.b = appendString(w.b, s)
}

func appendString(b []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, err := json.Marshal(s)
			if err != nil {
				return append(b, `""`...) // never: every string can be quoted
			}
			return append(b, quoted...)
		}
	}
	b = append(b, '"')
	b = append(b, s...)
	return append(b, '"')
}

// Strs writes a list of texts.
func (w *Writer) Strs(texts []string) { List(w, texts, (*Writer).Str) }

// Bool writes true or false.
func (w *Writer) Bool(v bool) {
	w.sep()
	w.b = strconv.AppendBool(w.b, v)
}

// Int writes a whole number.
func (w *Writer) Int(v int) {
	w.sep()
	w.b = strconv.AppendInt(w.b, int64(v), 10)
}

// Num writes a number, always with a point, as Mesos does: uengine's console, of Java, casts
// what it read to doubles, and scripts of Python 2 divide whole numbers to whole ones. JSON
// has no infinities.
func (w *Writer) Num(v float64) {
	w.sep()
	if math.IsNaN(v) || math.IsInf(v, 0) {
		w.b = append(w.b, "null"...)
		return
	}
	w.b = mesos.AppendFloat(w.b, v)
}

// Numbers writes {…} of them by their names.
func (w *Writer) Numbers(by map[string]float64) {
	w.Object(func() {
		for _, name := range slices.Sorted(maps.Keys(by)) {
			w.Key(name).Num(by[name])
		}
	})
}

// Message writes m in Mesos's own JSON; null if it cannot be encoded.
func (w *Writer) Message(m proto.Message) {
	w.sep()
	if b, err := mesos.AppendJSON(w.b, m); err == nil {
		w.b = b
		return
	}
	w.b = append(w.b, "null"...)
}

// Field writes a message by its name, if there is one.
func (w *Writer) Field(name string, m proto.Message) {
	if m.ProtoReflect().IsValid() {
		w.Key(name).Message(m)
	}
}

// List writes […] with what one writes of each element.
func List[T any](w *Writer, all []T, one func(*Writer, T)) {
	w.Array(func() {
		for _, x := range all {
			one(w, x)
		}
	})
}

// Messages writes a list of them.
func Messages[M proto.Message](w *Writer, all []M) {
	List(w, all, func(w *Writer, m M) { w.Message(m) })
}
