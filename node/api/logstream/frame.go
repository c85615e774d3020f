package logstream

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// MaxData is the largest size of a frame's data, in bytes.
	MaxData = 1 << 20
	// SilenceTimeout is how long a Reader waits for a byte.
	SilenceTimeout = 7 * time.Second

	heartbeatInterval = 2 * time.Second
	maxHeader         = 16 << 10 // in bytes
	maxMessage        = 2000     // in bytes; even with JSON's escapes, it fits into a header
)

// Type is the kind of a Frame.
type Type string

// Types of the frames that concern one file.
const (
	Start   Type = "start"   // reading begins at Position
	Data    Type = "data"    // selected output; the file continues at Position
	Rotated Type = "rotated" // output that may have been selected has been deleted
	Error   Type = "error"   // the file cannot be read; End follows unless the node retries
	End     Type = "end"     // the last frame of the file
)

// Types of the frames that concern the whole stream.
const (
	Current   Type = "current"  // all existing output has been sent
	Finished  Type = "finished" // the last frame
	Heartbeat Type = "heartbeat"
	Changed   Type = "changed" // only at ChangesPath
)

// Frame is a message of the stream.
type Frame struct {
	Type     Type   `json:"type"`
	File     int    `json:"file,omitempty"` // index into Request.Files
	Position int64  `json:"position,omitempty"`
	Written  int64  `json:"written,omitempty"` // the position of the file's end
	Earlier  bool   `json:"earlier,omitempty"` // Request.Tail may have omitted lines
	Time     int64  `json:"time,omitempty"`    // by when Data had been written, in Unix milliseconds
	Status   int    `json:"status,omitempty"`  // the HTTP status of an Error
	Message  string `json:"message,omitempty"`
	Data     []byte `json:"-"`
}

// ConcernsFile reports whether the frame's File has a meaning.
func (f Frame) ConcernsFile() bool {
	return f.Type == Start || f.Type == Data || f.Type == Rotated || f.Type == Error || f.Type == End
}

// header is the line that precedes a frame's data.
type header struct {
	Frame
	Size int `json:"size,omitempty"`
}

// Writer encodes frames, and adds heartbeats. It is safe for concurrent use.
type Writer struct {
	flushOutput func() error
	unflushed   chan struct{}
	closed      chan struct{}
	flusher     sync.WaitGroup

	// writing is a lock that is held while writing, so that a slow receiver blocks all senders. It is a channel,
	// because the time in a synctest bubble stops while a goroutine waits for a sync.Mutex.
	writing chan struct{}
	out     *bufio.Writer
	err     error
}

// NewWriter returns a Writer that calls flush soon after it has written to w. The caller must close it.
func NewWriter(w io.Writer, flush func() error) *Writer {
	out := &Writer{
		out: bufio.NewWriter(w), flushOutput: flush, unflushed: make(chan struct{}, 1), closed: make(chan struct{}),
		writing: make(chan struct{}, 1),
	}
	out.flusher.Go(out.flushLoop)
	return out
}

// Send writes a frame. It does not retain the frame's data.
func (w *Writer) Send(f Frame) error {
	f.Message = f.Message[:min(len(f.Message), maxMessage)]
	line, err := json.Marshal(header{f, len(f.Data)})
	if err != nil {
		return err
	}

	w.writing <- struct{}{}
	defer func() { <-w.writing }()
	for _, part := range [][]byte{append(line, '\n'), f.Data} {
		if w.err == nil {
			_, w.err = w.out.Write(part)
		}
	}
	select {
	case w.unflushed <- struct{}{}:
	default:
	}
	return w.err
}

// flushLoop runs in its own goroutine, so that a burst of small frames shares one flush.
func (w *Writer) flushLoop() {
	heartbeats := time.NewTicker(heartbeatInterval)
	defer heartbeats.Stop()
	for {
		select {
		case <-w.closed:
			return
		case <-heartbeats.C:
			_ = w.Send(Frame{Type: Heartbeat}) // the next Send or Close returns the error
		case <-w.unflushed:
			_ = w.flush() // as above
		}
	}
}

func (w *Writer) flush() error {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()
	if w.err == nil {
		w.err = w.out.Flush()
	}
	if w.err == nil {
		w.err = w.flushOutput()
	}
	return w.err
}

// Close stops the heartbeats, and flushes the remaining frames.
func (w *Writer) Close() error {
	close(w.closed)
	w.flusher.Wait()
	return w.flush()
}

var (
	// ErrSilent means that the sender has not even sent heartbeats.
	ErrSilent = fmt.Errorf("no heartbeat for %v", SilenceTimeout)
	// ErrInvalid means that the input is not a stream of frames.
	ErrInvalid = errors.New("invalid frame")
)

// Reader decodes frames from a sender that it need not trust.
type Reader struct{ in *bufio.Reader }

// NewReader returns a Reader that calls interrupt if r is silent. That function must make a blocked Read of r return.
// The time between two calls of Next does not count, because a slow receiver delays the sender.
func NewReader(r io.Reader, interrupt func()) *Reader {
	return &Reader{bufio.NewReaderSize(timedReader{r, interrupt}, maxHeader)}
}

// Next returns the next frame, whose data the caller owns. A stream ends with the frame Finished, so the end of the
// input is io.ErrUnexpectedEOF.
func (r *Reader) Next() (Frame, error) {
	line, err := r.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return Frame{}, fmt.Errorf("%w: the header exceeds %d bytes", ErrInvalid, maxHeader)
	}
	if err != nil {
		return Frame{}, unexpected(err)
	}

	var h header
	if err := json.Unmarshal(line, &h); err != nil {
		return Frame{}, fmt.Errorf("%w: %v", ErrInvalid, err)
	}
	if h.Size < 0 || h.Size > MaxData || h.File < 0 || h.Position < 0 {
		return Frame{}, fmt.Errorf("%w: %.100q", ErrInvalid, line)
	}

	h.Data = make([]byte, h.Size)
	if _, err := io.ReadFull(r.in, h.Data); err != nil {
		return Frame{}, unexpected(err)
	}
	return h.Frame, nil
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

type timedReader struct {
	in        io.Reader
	interrupt func()
}

func (t timedReader) Read(p []byte) (int, error) {
	timer := time.AfterFunc(SilenceTimeout, t.interrupt)
	n, err := t.in.Read(p)
	if !timer.Stop() {
		return n, ErrSilent
	}
	return n, err
}
