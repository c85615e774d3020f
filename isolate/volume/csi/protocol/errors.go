package protocol

import (
	"errors"
	"fmt"
	"time"

	"muster/isolate/volume/csi/rpc"
)

// How long the start of a container waits, depending on the reason.
const (
	WaitForRelease = 20 * time.Second // another container has the volume
	WaitForPlugin  = time.Minute      // a plugin is missing or unhealthy
	WaitForDevice  = 2 * time.Minute  // a plugin failed to attach or mount the volume, perhaps only for now
	WaitForStorage = 5 * time.Minute  // an operation is in progress, or the leader cannot be reached
)

// Error is a failure in a form that can be sent to another node.
type Error struct {
	Message string        `json:"message"`
	Wait    time.Duration `json:"wait,omitempty"` // how long it is worth retrying; 0 if the failure is permanent
	Code    rpc.Code      `json:"code,omitempty"` // set if a plugin returned the error
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an Error that is worth retrying for the given time.
func Errorf(wait time.Duration, format string, args ...any) error {
	return &Error{Message: fmt.Sprintf(format, args...), Wait: wait}
}

// AsError converts a non-nil error. Errors of unknown types, such as network errors, count as temporary.
func AsError(err error) *Error {
	out := &Error{Message: err.Error(), Wait: WaitForStorage, Code: rpc.CodeOf(err)}
	if e, ok := errors.AsType[*Error](err); ok {
		out.Wait, out.Code = e.Wait, e.Code
	} else if out.Code != 0 && !out.Code.Transient() {
		out.Wait = 0
	}
	return out
}
