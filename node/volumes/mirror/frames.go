package mirror

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// The stream, spool, journal and index of a standby copy all consist of frames. A frame is its kind, the length of its
// payload in four bytes, the payload, and an eight-byte checksum that also covers the frame's position.
//
//	target: request
//	source: offer
//	target: {record} end, for each tree, if offer.Compare
//	target: {keys} end, if offer.Resume
//	source: {round {change} end} commit
//
// A journal is a header, followed by the rounds and the commit. That of an interrupted pass ends early, and may be
// followed by spare blocks.
const (
	requestFrame = 'q' // JSON
	offerFrame   = 'o' // JSON
	headerFrame  = 'h' // JSON
	commitFrame  = 'c' // JSON
	errorFrame   = '!' // text
	recordFrame  = 'i' // path, chunk number, value
	roundFrame   = '(' // number of the tree
	endFrame     = ')'

	removeFrame = 'r' // path
	makeFrame   = 'm' // entry; the writes and zeros of a regular file follow
	writeFrame  = 'w' // offset, data
	zeroFrame   = 'z' // offset, length

	packedFrame = 'p' // replaces a write on the network: its payload, compressed with zstd
	reuseFrame  = 'u' // replaces a write on the network: offset, number of a block among the keys
	keysFrame   = 'k' // blockKeys
	spareFrame  = 's' // blockKey, data

	checksumSize  = 8
	frameOverhead = 5 + checksumSize
)

// ErrDamaged means that a frame is malformed or has the wrong checksum.
var ErrDamaged = errors.New("the data is damaged")

func checksum(offset int64, kind byte, payload []byte) uint64 {
	return xxh3.Hash(payload) ^ uint64(offset)<<8 ^ uint64(kind)
}

type frameWriter struct {
	out    *bufio.Writer
	offset int64
}

func newFrameWriter(out io.Writer) *frameWriter {
	return &frameWriter{out: bufio.NewWriterSize(out, 32<<10)}
}

func (w *frameWriter) write(kind byte, payload []byte) error {
	// A bufio.Writer repeats its first error.
	_, _ = w.out.Write(binary.BigEndian.AppendUint32(append(w.out.AvailableBuffer(), kind), uint32(len(payload))))
	_, _ = w.out.Write(payload)
	_, err := w.out.Write(binary.BigEndian.AppendUint64(w.out.AvailableBuffer(), checksum(w.offset, kind, payload)))
	w.offset += frameOverhead + int64(len(payload))
	return err
}

// sendJSON writes a frame and flushes it.
func (w *frameWriter) sendJSON(kind byte, value any) error {
	text, err := json.Marshal(value)
	if err == nil {
		err = w.write(kind, text)
	}
	if err != nil {
		return err
	}
	return w.out.Flush()
}

type frameReader struct {
	in     *bufio.Reader
	offset int64
	buffer bytes.Buffer

	expand func(kind byte, payload []byte) (byte, []byte, error) // if set, it translates each frame
}

func newFrameReader(in io.Reader) *frameReader {
	return &frameReader{in: bufio.NewReaderSize(in, 32<<10)}
}

// read returns a payload that is valid until the next call. It never returns io.EOF.
func (r *frameReader) read() (kind byte, payload []byte, err error) {
	header, err := r.in.Peek(5)
	var size int64
	if err == nil {
		if kind, size = header[0], int64(binary.BigEndian.Uint32(header[1:])); size > maxMessage {
			return 0, nil, ErrDamaged
		}
		r.buffer.Reset()
		_, err = io.CopyN(&r.buffer, r.in, size+frameOverhead)
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, nil, err
	}
	payload = r.buffer.Bytes()[5 : 5+size]
	if binary.BigEndian.Uint64(r.buffer.Bytes()[5+size:]) != checksum(r.offset, kind, payload) {
		return 0, nil, ErrDamaged
	}
	if r.offset += size + frameOverhead; kind == errorFrame {
		return 0, nil, fmt.Errorf("source: %.1000s", payload)
	}
	if r.expand != nil {
		return r.expand(kind, payload)
	}
	return kind, payload, nil
}

func (r *frameReader) readJSON(want byte, value any) error {
	kind, payload, err := r.read()
	if err != nil {
		return err
	}
	if kind != want {
		return errProtocol
	}
	return decodeJSON(payload, value)
}

func decodeJSON(payload []byte, value any) error {
	if len(payload) > 256<<10 || json.Unmarshal(payload, value) != nil {
		return ErrDamaged
	}
	return nil
}

// readUntilEnd calls use for each frame before the next endFrame.
func (r *frameReader) readUntilEnd(use func(kind byte, payload []byte) error) error {
	for {
		kind, payload, err := r.read()
		if err != nil || kind == endFrame {
			return err
		}
		if err := use(kind, payload); err != nil {
			return err
		}
	}
}

func appendNumbers(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func appendTexts(b []byte, values ...string) []byte {
	for _, v := range values {
		b = append(appendNumbers(b, int64(len(v))), v...)
	}
	return b
}

func appendEntry(b []byte, e tree.Entry) []byte {
	b = appendNumbers(appendTexts(b, e.Path, e.Link, e.Target), int64(e.Mode), int64(e.UID), int64(e.GID), e.Size,
		int64(e.Device), e.Modified.Sec, e.Modified.Nsec, e.Accessed.Sec, e.Accessed.Nsec)
	if len(e.Xattrs) > 0 {
		for _, name := range slices.Sorted(maps.Keys(e.Xattrs)) {
			b = appendTexts(b, name, e.Xattrs[name])
		}
	}
	return b
}

// fields decodes a payload. After an error, it returns zero values.
type fields struct {
	rest []byte
	err  error
}

func (f *fields) fail() { f.rest, f.err = nil, ErrDamaged }

func (f *fields) number() int64 {
	value, n := binary.Varint(f.rest)
	if n <= 0 {
		f.fail()
		return 0
	}
	f.rest = f.rest[n:]
	return value
}

func (f *fields) text() (text string) {
	if n := f.number(); n < 0 || n > int64(len(f.rest)) {
		f.fail()
	} else {
		text, f.rest = string(f.rest[:n]), f.rest[n:]
	}
	return text
}

// entry decodes the rest of the payload.
func (f *fields) entry() *tree.Entry {
	e := &tree.Entry{
		Path: f.text(), Link: f.text(), Target: f.text(),
		Mode: uint32(f.number()), UID: uint32(f.number()), GID: uint32(f.number()), Size: f.number(),
		Device:   uint64(f.number()),
		Modified: tree.Time{Sec: f.number(), Nsec: f.number()}, Accessed: tree.Time{Sec: f.number(), Nsec: f.number()},
	}
	if len(f.rest) > 0 {
		e.Xattrs = map[string]string{}
	}
	for len(f.rest) > 0 {
		name := f.text()
		if e.Xattrs[name] = f.text(); len(e.Xattrs) > maxMessage/entryCost {
			f.fail()
		}
	}
	return e
}
