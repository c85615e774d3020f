//go:build cgo

package shim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// accept accepts and serves clients that attach to the container, until the socket is closed.
func (s *streams) accept() {
	for {
		conn, err := s.socket.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // back off, for example when out of file descriptors
			continue
		}
		go s.serve(conn)
	}
}

func (s *streams) serve(conn *net.UnixConn) {
	defer conn.Close()
	kind, _, err := state.ReadFrame(conn)
	if err != nil {
		return // the client disconnected
	}
	switch kind {
	case state.FrameInput:
		s.serveInput(conn)
	case state.FrameOutput:
		s.serveOutput(conn)
	}
}

// serveOutput registers a client as a reader of the container's output. The client receives the output until it
// disconnects.
func (s *streams) serveOutput(conn *net.UnixConn) {
	r := &reader{conn: conn}
	if r.write(state.FrameOK, nil, true) != nil {
		return
	}
	s.mu.Lock()
	if s.ended {
		s.mu.Unlock()
		_ = r.write(state.FrameExit, nil, !s.debug) // ignore clients that have disconnected
		return
	}
	s.readers[r] = true
	s.startOutput()
	s.mu.Unlock()
	_, _, _ = state.ReadFrame(conn) // a reader sends nothing, so this blocks until it disconnects
	s.mu.Lock()
	delete(s.readers, r)
	s.mu.Unlock()
}

// startOutput unblocks the output-copying goroutines that are waiting for a first reader. The caller must hold mu.
func (s *streams) startOutput() {
	if !s.begun {
		s.begun = true
		close(s.first)
	}
}

func (s *streams) serveInput(conn *net.UnixConn) {
	s.mu.Lock()
	answer := byte(state.FrameOK)
	switch {
	case s.taken:
		answer = state.FrameBusy
	case s.stdin == nil:
		answer = state.FrameExit
	default:
		s.taken = true
	}
	s.mu.Unlock()
	err := state.WriteFrame(conn, answer, nil)
	if answer != state.FrameOK {
		return
	}
	for err == nil {
		var kind byte
		var data []byte
		if kind, data, err = state.ReadFrame(conn); err == nil {
			err = s.handleInputFrame(conn, kind, data)
		}
	}
	s.mu.Lock()
	s.taken = false
	s.mu.Unlock()
}

// handleInputFrame handles one frame from the client that is attached to the input.
func (s *streams) handleInputFrame(conn *net.UnixConn, kind byte, data []byte) error {
	stdin := s.stdin // no lock needed: only the single input client changes s.stdin
	switch {
	case kind == state.FrameWindow && s.term && len(data) == 4 && stdin != nil:
		return resize(stdin, state.TerminalSize{
			Rows: binary.BigEndian.Uint16(data), Columns: binary.BigEndian.Uint16(data[2:]),
		})
	case kind != state.FrameStdin || stdin == nil:
		return nil
	case len(data) == 0 && s.term:
		return writeStdin(stdin, conn, []byte{eot})
	case len(data) == 0:
		s.mu.Lock()
		s.stdin = nil
		s.mu.Unlock()
		return stdin.Close()
	}
	return writeStdin(stdin, conn, data)
}

// writeStdin writes data to stdin. The command may never read it, so writeStdin stops when the client disconnects.
func writeStdin(stdin *os.File, conn *net.UnixConn, data []byte) error {
	for {
		if err := stdin.SetWriteDeadline(time.Now().Add(time.Second)); err != nil {
			return err
		}
		n, err := stdin.Write(data)
		data = data[n:]
		if len(data) == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if hungUp(conn) {
			return net.ErrClosed
		}
	}
}

// hungUp reports whether the peer has closed the connection, even if unread data remains.
func hungUp(conn *net.UnixConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	err = raw.Control(func(fd uintptr) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		n, _ := unix.Poll(poll, 0) // if interrupted, the next call checks again
		gone = n > 0
	})
	return gone || err != nil
}

// pump copies one output stream of the container to its log file and to the attached readers.
func (s *streams) pump(from source) {
	defer s.pumps.Done()
	if s.debug {
		<-s.first
	}
	buf, kept := make([]byte, 16<<10), true
	for late := 0; late <= pipeSize; {
		n, err := from.file.Read(buf)
		// The container has exited and the deadline has passed; read what is left.
		if errors.Is(err, os.ErrDeadlineExceeded) {
			n, err = from.readBuffered(buf)
			late += len(buf)
		}
		if n > 0 {
			if from.log != nil {
				_, failed := from.log.Write(buf[:n])
				if failed != nil && kept { // keep trying: a full disk may have free space later
					fmt.Fprintln(os.Stderr, "muster-shim: failed to save output:", failed)
				}
				kept = failed == nil
			}
			s.publish(from.kind, buf[:n])
		}
		if err != nil { // a terminal returns EIO once no process has it open
			return
		}
	}
}

// readBuffered reads the data that is already available, without blocking.
func (from source) readBuffered(buf []byte) (n int, err error) {
	conn, err := from.file.SyscallConn()
	if err != nil {
		return 0, err
	}
	failed := conn.Control(func(fd uintptr) { n, err = unix.Read(int(fd), buf) })
	if err = errors.Join(failed, err); err == nil && n == 0 {
		err = io.EOF
	}
	return max(n, 0), err
}

// publish sends data to all attached readers, and disconnects any reader that stalls. For a debug container, it waits
// for slow readers instead, as a pipe would, because the output is not stored anywhere else.
func (s *streams) publish(kind byte, data []byte) {
	s.mu.Lock()
	list := make([]*reader, 0, len(s.readers))
	for r := range s.readers {
		list = append(list, r)
	}
	s.mu.Unlock()
	for _, r := range list {
		if err := r.write(kind, data, !s.debug); err != nil {
			r.conn.Close() // serveOutput then unregisters the reader
		}
	}
}

func (r *reader) write(kind byte, data []byte, bounded bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var until time.Time
	if bounded {
		until = time.Now().Add(readerTimeout)
	}
	if err := r.conn.SetWriteDeadline(until); err != nil {
		return err
	}
	return state.WriteFrame(r.conn, kind, data)
}

// drain delivers the remaining output of an exited container and signals the end to all readers.
func (s *streams) drain() {
	if s == nil {
		return
	}
	select {
	case <-s.first:
	case <-s.firstReaderDeadline():
	}
	s.mu.Lock()
	s.startOutput()
	s.mu.Unlock()
	for _, from := range s.sources {
		// Set a read deadline, because the container may have passed the pipe's write end to another process that keeps
		// it open forever.
		_ = from.file.SetReadDeadline(time.Now().Add(readerTimeout)) // fails only if the source is already finished
	}
	s.pumps.Wait()
	s.socket.Close()
	s.mu.Lock()
	s.ended = true
	list := make([]*reader, 0, len(s.readers))
	for r := range s.readers {
		list = append(list, r)
	}
	s.mu.Unlock()
	for _, r := range list {
		_ = r.write(state.FrameExit, nil, !s.debug) // ignore clients that have disconnected
	}
}

// firstReaderDeadline returns a channel that fires when the shim should stop waiting for a first client to read the
// output.
func (s *streams) firstReaderDeadline() <-chan time.Time {
	if !s.debug {
		return time.After(0)
	}
	return time.After(firstReaderTimeout)
}
