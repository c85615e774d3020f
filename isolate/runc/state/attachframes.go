package state

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
)

// Frame kinds of the attach protocol. A frame is the kind, a 32-bit payload length and the payload. A client first
// sends FrameInput or FrameOutput, and the shim replies with FrameOK or FrameBusy.
const (
	FrameInput  = 'i' // request to attach to the input
	FrameOutput = 'o' // request to attach to the output
	FrameOK     = 'k'
	FrameBusy   = 'b' // another client is attached to the input
	FrameStdin  = '0' // an empty payload means EOF
	FrameStdout = '1'
	FrameStderr = '2'
	FrameWindow = 'w' // terminal size: rows and columns, 16 bits each
	FrameExit   = 'e' // the container has exited
)

// maxFrame is the maximum payload size of a frame, in bytes.
const maxFrame = 64 << 10

// WriteFrame writes one frame with a single call to Write.
func WriteFrame(w io.Writer, kind byte, payload []byte) error {
	frame := make([]byte, 0, 5+len(payload))
	frame = append(frame, kind)
	frame = binary.BigEndian.AppendUint32(frame, uint32(len(payload)))
	_, err := w.Write(append(frame, payload...))
	return err
}

// ReadFrame reads one frame. It returns io.EOF only at a frame boundary.
func ReadFrame(r io.Reader) (kind byte, payload []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, fmt.Errorf("invalid frame size of %d bytes", size)
	}
	payload = make([]byte, size)
	if _, err := io.ReadFull(r, payload); err != nil {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return head[0], payload, nil
}

// withSocketAddr calls a function with an address for the container's attach socket. The address is short enough for
// the length limit on Unix socket paths.
func withSocketAddr[T any](d Dir, use func(*net.UnixAddr) (T, error)) (T, error) {
	dir, err := os.Open(string(d))
	if err != nil {
		var none T
		return none, err
	}
	defer dir.Close()
	return use(&net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/io", dir.Fd())})
}

// Listen creates the container's attach socket.
func (d Dir) Listen() (*net.UnixListener, error) {
	if err := ignoreGone(os.Remove(d.path("io"))); err != nil {
		return nil, err
	}
	return withSocketAddr(d, func(a *net.UnixAddr) (*net.UnixListener, error) {
		l, err := net.ListenUnix("unix", a)
		if err == nil {
			l.SetUnlinkOnClose(false) // the /proc/self/fd path is valid only during this call
		}
		return l, err
	})
}

// Dial connects to the container's attach socket.
func (d Dir) Dial() (*net.UnixConn, error) {
	return withSocketAddr(d, func(a *net.UnixAddr) (*net.UnixConn, error) { return net.DialUnix("unix", nil, a) })
}
