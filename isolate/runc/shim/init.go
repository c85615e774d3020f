//go:build cgo

package shim

// // For init.c, the container's first process. It is C23, under the name that Debian 12's cross compilers also accept.
// #cgo CFLAGS: -std=gnu2x
import "C"

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
	"muster/isolate/session"
)

// initArgs returns the command line of the container's first process. The process's binary is referred to by file
// descriptor 3.
func initArgs(task *state.Task) []string {
	verb := "muster-init"
	switch {
	case task.First:
		verb = "muster-first"
	case task.Docker && pipesOutput(task):
		verb = "muster-docker"
	}
	if task.Hold {
		return []string{"/proc/self/fd/3", verb, session.Helper, state.Name, session.Helper, session.Hold}
	}
	return append([]string{"/proc/self/fd/3", verb, task.Path}, task.Args...)
}

// initConn is the shim's end of the socket to the container's first process.
type initConn struct{ file *os.File }

// newInitConn creates the socket pair, and returns the shim's end and the container's end.
func newInitConn() (initConn, *os.File, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return initConn{}, nil, fmt.Errorf("socket pair: %w", err)
	}
	return initConn{os.NewFile(uintptr(pair[0]), "line")}, os.NewFile(uintptr(pair[1]), "line"), nil
}

// send sends the rlimits and the seccomp filter. The socket buffers them until the first process reads them.
func (l initConn) send(limits []state.Rlimit, filter []byte) error {
	message := binary.NativeEndian.AppendUint32(nil, uint32(len(limits)))
	for _, r := range limits {
		message = binary.NativeEndian.AppendUint64(message, uint64(r.Resource))
		message = binary.NativeEndian.AppendUint64(message, r.Soft)
		message = binary.NativeEndian.AppendUint64(message, r.Hard)
	}
	message = binary.NativeEndian.AppendUint32(message, uint32(len(filter)))
	_, err := l.file.Write(append(message, filter...))
	return err
}

// next returns the next report from the first process. ok is false once that process has exited.
func (l initConn) next() (kind byte, value int32, ok bool) {
	var message [8]byte
	if _, err := io.ReadFull(l.file, message[:]); err != nil {
		return 0, 0, false
	}
	return message[0], int32(binary.NativeEndian.Uint32(message[4:])), true
}

// exitStatus splits a wait status into an exit code and a signal number.
func exitStatus(status unix.WaitStatus) (code, signal int) {
	if status.Signaled() {
		return 0, int(status.Signal())
	}
	return status.ExitStatus(), 0
}
