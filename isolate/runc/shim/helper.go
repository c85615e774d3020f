//go:build cgo

package shim

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/filecopy"
	"muster/isolate/session"
)

// firstSessionTimeout is how long a container that leaves its command to a session waits for the client.
const firstSessionTimeout = 2 * time.Minute

// runHelper runs a verb of session.Helper. The process is an ordinary command of its container.
func runHelper(verb string, args []string) error {
	switch {
	case verb == session.Pack && len(args) == 2:
		out := bufio.NewWriterSize(os.Stdout, filecopy.BufferSize)
		return errors.Join(filecopy.Pack(out, args[0], args[1] == "true"), out.Flush())
	case verb == session.Unpack && len(args) == 3:
		return filecopy.Unpack(bufio.NewReaderSize(os.Stdin, filecopy.BufferSize), args[0], args[1], args[2] == "true")
	case verb == session.Hold:
		holdContainer()
	case verb == session.Lease:
		time.Sleep(math.MaxInt64)
	default:
		return fmt.Errorf("unknown helper %q with %d arguments", verb, len(args))
	}
	return nil
}

// holdContainer returns when the container's sessions have exited, or if none starts.
func holdContainer() {
	for deadline := time.Now().Add(firstSessionTimeout); ; time.Sleep(200 * time.Millisecond) {
		// Signal 0 sends nothing. The PID -1 selects the namespace's processes other than init and the caller.
		if unix.Kill(-1, 0) != unix.ESRCH {
			if !deadline.IsZero() { // the process name is only informational, so a failure is harmless
				_ = os.WriteFile("/proc/self/comm", []byte("muster-attached"), 0)
			}
			deadline = time.Time{}
		} else if time.Now().After(deadline) {
			return
		}
	}
}
