package wire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// A frame is one byte for its kind, its length as a big-endian 32-bit number, and its payload.
const (
	jsonFrame = 'j'
	dataFrame = 'd' // an empty one ends the data
	maxFrame  = 256 << 10
)

// Writer writes frames. It is safe for concurrent use.
type Writer struct {
	mu    sync.Mutex
	out   io.Writer
	frame []byte
}

// NewWriter returns a Writer that writes each frame with one call.
func NewWriter(out io.Writer) *Writer { return &Writer{out: out} }

func (w *Writer) writeFrame(kind byte, payload []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.frame = append(binary.BigEndian.AppendUint32(append(w.frame[:0], kind), uint32(len(payload))), payload...)
	_, err := w.out.Write(w.frame)
	return err
}

// Send sends a Request or an Event.
func (w *Writer) Send(message any) error {
	text, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return w.writeFrame(jsonFrame, text)
}

// Write sends data frames.
func (w *Writer) Write(p []byte) (n int, err error) {
	for data := range slices.Chunk(p, maxFrame) {
		if err := w.writeFrame(dataFrame, data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

// EndData marks the end of the data.
func (w *Writer) EndData() error { return w.writeFrame(dataFrame, nil) }

// Reader reads frames. It never reads ahead.
type Reader struct {
	in      io.Reader
	buffer  []byte
	pending []byte // the unread part of the last data frame
	ended   bool
}

// NewReader returns a Reader.
func NewReader(in io.Reader) *Reader { return &Reader{in: in} }

// ErrClosed means that the stream has ended before its last frame.
var ErrClosed = errors.New("the connection was closed")

var errMalformed = errors.New("malformed frame")

func (r *Reader) readFrame() (kind byte, payload []byte, err error) {
	var header [5]byte
	if _, err = io.ReadFull(r.in, header[:]); err == nil {
		size := binary.BigEndian.Uint32(header[1:])
		if size > maxFrame {
			return 0, nil, errMalformed
		}
		r.buffer = slices.Grow(r.buffer[:0], int(size))[:size]
		_, err = io.ReadFull(r.in, r.buffer)
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = ErrClosed
	}
	return header[0], r.buffer, err
}

// Request reads a Request.
func (r *Reader) Request() (request Request, err error) {
	kind, payload, err := r.readFrame()
	if err != nil {
		return request, err
	}
	if kind != jsonFrame {
		return request, errMalformed
	}
	return request, json.Unmarshal(payload, &request)
}

// Read reads data frames. It returns io.EOF only if the writer has called EndData.
func (r *Reader) Read(p []byte) (int, error) {
	if len(r.pending) == 0 && !r.ended {
		kind, payload, err := r.readFrame()
		if err != nil {
			return 0, err
		}
		if kind != dataFrame {
			return 0, errMalformed
		}
		r.pending, r.ended = payload, len(payload) == 0
	}
	if r.ended {
		return 0, io.EOF
	}
	n := copy(p, r.pending)
	r.pending = r.pending[n:]
	return n, nil
}

// Await reads events until one has a result or an error. It passes the other events to progress, and writes data frames
// to data. Both may be nil.
func (r *Reader) Await(progress func(Progress), data io.Writer) (Result, error) {
	for {
		kind, payload, err := r.readFrame()
		var e Event
		switch {
		case err != nil:
		case kind == dataFrame && data != nil:
			_, err = data.Write(payload)
		case kind != jsonFrame || json.Unmarshal(payload, &e) != nil:
			err = fmt.Errorf("%w of kind %q", errMalformed, kind)
		case e.Error != nil:
			err = e.Error
		case e.Result != nil:
			return *e.Result, nil
		case progress != nil:
			progress(e.Progress)
		}
		if err != nil {
			return Result{}, err
		}
	}
}

// Abort closes a mesh stream without waiting for the other side, and interrupts its pending reads and writes.
func Abort(stream io.Closer) {
	if s, ok := stream.(interface{ Reset() error }); ok {
		_ = s.Reset() // the stream is unusable either way
	}
	_ = stream.Close()
}
