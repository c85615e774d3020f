package state

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
)

// Frames of the socket by which a container with streams is attached to: a kind, the
// length of what follows as a 32-bit number, and that. A client first says what it wants
// and is answered with OK or Busy.
const (
	FrameInput  = 'i' // client: wants to write the input
	FrameOutput = 'o' // client: wants to read the output
	FrameOK     = 'k'
	FrameBusy   = 'b' // another client writes the input
	FrameStdin  = '0' // none at all is its end
	FrameStdout = '1'
	FrameStderr = '2'
	FrameWindow = 'w' // rows and columns, 16 bits each
	FrameEnd    = 'e' // the container has ended
)

// maxFrame is the most that one frame holds, in bytes.
const maxFrame = 64 << 10

// WriteFrame writes one frame by one Write.
func WriteFrame(w io.Writer, kind byte, payload []byte) error {
	frame := make([]byte, 0, 5+len(payload))
	frame = append(frame, kind)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(payload)))
	_, err := w.Write(append(frame, payload...))
	return err
}

// ReadFrame returns io.EOF between two frames.
func ReadFrame(r io.Reader) (kind byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("a frame of %d bytes", size)
	}
	payload = make([]byte, size)
	if _, err := io.ReadFull(r, payload); err != nil {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return head[0], payload, nil
}

// socket calls use with a path to the container's socket that is short enough for one.
func socket[T any](d Dir, use func(*net.UnixAddr) (T, error)) (T, error) {
	dir, err := os.Open(string(d))
	if err != nil {
		var none T
		return none, err
	}
	defer dir.Close()
	return use(&net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/io", dir.Fd())})
}

// Listen opens the socket for attaching.
func (d Dir) Listen() (*net.UnixListener, error) {
	if err := ignoreGone(os.Remove(d.path("io"))); err != nil {
		return nil, err
	}
	return socket(d, func(a *net.UnixAddr) (*net.UnixListener, error) {
		l, err := net.ListenUnix("unix", a)
		if err == nil {
			l.SetUnlinkOnClose(false) // its path is of the moment
		}
		return l, err
	})
}

// Dial connects to the socket.
func (d Dir) Dial() (*net.UnixConn, error) {
	return socket(d, func(a *net.UnixAddr) (*net.UnixConn, error) { return net.DialUnix("unix", nil, a) })
}
