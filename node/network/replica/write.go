package replica

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"hash/maphash"
	"io"

	"muster/node/netmap"
)

// writeChunk is the size from which a mapWriter passes its buffer on.
const writeChunk = 2 << 10

// WriteMap writes m as JSON. m must be the map that t's entries decode to. WriteMap copies the entries of the nodes,
// services and backends, which is many times faster than encoding them again.
func (t *Table) WriteMap(to io.Writer, m *netmap.Map) error {
	rest, err := json.Marshal(struct {
		*netmap.Map
		Nodes    struct{} `json:"nodes,omitzero"`
		Services struct{} `json:"services,omitzero"`
		Scope    struct{} `json:"scope,omitzero"`
	}{Map: m})
	if err != nil {
		return err
	}
	w := mapWriter{table: t, to: to, buffer: make([]byte, 0, 2*writeChunk)}
	w.appendOpen(rest)
	if m.Scope != nil {
		w.append(`,"scope":`)
		w.appendValue(m.Scope, w.lookUp(scopeKey))
	}

	w.append(`,"nodes":{`)
	for id, n := range m.Nodes {
		w.appendName(string(id))
		w.appendValue(n, w.lookUp(nodeKeys, string(id)))
	}

	w.append(`},"services":{`)
	for name, s := range m.Services {
		w.appendName(name)
		w.appendService(name, s)
	}

	w.append("}}")
	w.flush()
	return w.err
}

// mapWriter is the state of one call of WriteMap. It keeps the first error.
type mapWriter struct {
	table  *Table
	to     io.Writer
	buffer []byte
	key    []byte
	err    error
}

func (w *mapWriter) appendService(name string, s *netmap.Service) {
	header := w.lookUp(serviceKeys, name)
	if header == nil || len(s.Backends) == 0 {
		w.appendValue(s, header)
		return
	}
	w.appendOpen(header)
	w.append(`,"backends":[`)
	for i := range s.Backends {
		w.startMember()
		w.appendValue(&s.Backends[i], w.lookUp(backendKeys, name, "/", s.Backends[i].Task))
	}
	w.append("]}")
}

// lookUp returns the value of the entry whose key consists of the given parts, or nil.
func (w *mapWriter) lookUp(parts ...string) []byte {
	w.key = w.key[:0]
	for _, part := range parts {
		w.key = append(w.key, part...)
	}
	e := findEntry(w.table.buckets[bucketOf(w.key)], w.key, maphash.Bytes(pathSeed, w.key), 0)
	if e == nil {
		return nil
	}
	return e.Value
}

// appendValue encodes v only if encoded is nil.
func (w *mapWriter) appendValue(v any, encoded []byte) {
	if encoded == nil {
		var err error
		encoded, err = json.Marshal(v)
		w.err = cmp.Or(w.err, err)
	}
	w.buffer = append(w.buffer, encoded...)
}

func (w *mapWriter) append(text string) { w.buffer = append(w.buffer, text...) }

// appendOpen appends an object that is not empty, without its closing brace.
func (w *mapWriter) appendOpen(object []byte) { w.buffer = append(w.buffer, object[:len(object)-1]...) }

func (w *mapWriter) appendName(name string) {
	w.startMember()
	w.buffer, _ = jsontext.AppendQuote(w.buffer, name) // replaces invalid UTF-8, as json.Marshal does
	w.append(":")
}

// startMember appends a comma, unless the object or array has just been opened.
func (w *mapWriter) startMember() {
	if !bytes.HasSuffix(w.buffer, []byte("{")) && !bytes.HasSuffix(w.buffer, []byte("[")) {
		w.append(",")
	}
	if len(w.buffer) >= writeChunk {
		w.flush()
	}
}

func (w *mapWriter) flush() {
	if w.err == nil {
		_, w.err = w.to.Write(w.buffer)
	}
	w.buffer = w.buffer[:0]
}
