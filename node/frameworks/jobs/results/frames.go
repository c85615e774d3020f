package results

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"muster/offers/lib/shorten"
)

// Protocol is the mesh protocol for results. The reader sends a request as JSON. For each input, the other node sends a
// tar archive in data frames, followed by an end frame. It may send an error frame at any point, and then stops.
const Protocol = "job-results/1"

type request struct {
	Task string `json:"task"` // the task that needs the inputs
	Skip int    `json:"skip"` // number of inputs that the reader already has from this node
}

// A frame consists of its kind, the length of its content in two bytes, and the content.
const (
	dataFrame = iota
	endFrame
	permanentErrorFrame
	temporaryErrorFrame

	maxFrame   = 1<<16 - 1
	maxMessage = 1024
)

// stallTimeout is how long a stream may make no progress.
const stallTimeout = time.Minute

// deadlineConn applies stallTimeout to each read and write.
type deadlineConn struct{ conn net.Conn }

func (c deadlineConn) Read(b []byte) (int, error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(stallTimeout)) // the read reports a closed stream, after its last data
	return c.conn.Read(b)
}

func (c deadlineConn) Write(b []byte) (int, error) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(stallTimeout)) // likewise
	return c.conn.Write(b)
}

// frameWriter writes data frames.
type frameWriter struct{ to io.Writer }

func (w frameWriter) Write(b []byte) (n int, err error) {
	for n < len(b) {
		size := min(len(b)-n, maxFrame)
		if err := w.send(dataFrame, b[n:n+size]); err != nil {
			return n, err
		}
		n += size
	}
	return n, nil
}

func (w frameWriter) send(kind byte, content []byte) error {
	_, err := w.to.Write(append(binary.BigEndian.AppendUint16([]byte{kind}, uint16(len(content))), content...))
	return err
}

func (w frameWriter) sendError(err error) error {
	kind, text := byte(temporaryErrorFrame), err.Error()
	if isPermanent(err) {
		kind = permanentErrorFrame
	}
	return w.send(kind, []byte(shorten.Text(text, maxMessage)))
}

func isPermanent(err error) bool {
	_, is := errors.AsType[permanentError](err)
	return is
}

// archiveReader reads the data frames of one archive. It returns io.EOF only after the end frame.
type archiveReader struct {
	from io.Reader
	left int   // bytes of the current frame
	err  error // the first error
}

func (r *archiveReader) Read(b []byte) (n int, _ error) {
	for r.left == 0 && r.err == nil {
		r.err = r.nextFrame()
	}
	if r.err == nil {
		n, r.err = r.readFull(b[:min(len(b), r.left)])
		r.left -= n
	}
	return n, r.err
}

func (r *archiveReader) readFull(b []byte) (int, error) {
	n, err := io.ReadFull(r.from, b)
	if err != nil {
		err = fmt.Errorf("the transfer was interrupted: %v", err) // not wrapped, because io.EOF would mean success
	}
	return n, err
}

func (r *archiveReader) nextFrame() error {
	var header [3]byte
	if _, err := r.readFull(header[:]); err != nil {
		return err
	}
	kind, size := header[0], int(binary.BigEndian.Uint16(header[1:]))
	switch kind {
	case dataFrame:
		r.left = size
		return nil
	case endFrame:
		return io.EOF
	}
	text := make([]byte, min(size, maxMessage))
	if _, err := r.readFull(text); err != nil {
		return err
	}
	err := errors.New(strings.ToValidUTF8(string(text), ""))
	if kind == permanentErrorFrame {
		return permanentError{err}
	}
	return err
}
