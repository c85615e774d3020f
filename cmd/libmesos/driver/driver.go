package driver

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
)

// Object is the Go counterpart of a Java object.
type Object interface {
	// Call runs the named native method. Only stop and join wait for the cluster.
	Call(method string, p Parameters) Status
	Callbacks() *Callbacks
	// Close stops all activity of the object, as if the process had exited.
	Close()
}

// New creates the Object for a Java class from the fields of the Java object.
func New(class string, fields Parameters) Object {
	switch class {
	case "MesosSchedulerDriver":
		return newScheduler(fields)
	case "MesosExecutorDriver":
		return newExecutor(os.Getenv)
	}
	return newMesos(fields)
}

// Status is org.apache.mesos.Protos.Status.
type Status int32

// The states of a driver, in lifecycle order.
const (
	NotStarted Status = iota + 1
	Running
	Aborted
	Stopped
)

const protos = "org.apache.mesos.Protos$"

// lifecycle tracks the state that is common to all drivers: started, aborted or stopped.
type lifecycle struct {
	mu        sync.Mutex
	status    Status
	callbacks *Callbacks
	ctx       context.Context // scopes all work of the driver; Java callers cannot pass a context
	cancel    context.CancelFunc
}

func newLifecycle() lifecycle {
	ctx, cancel := context.WithCancel(context.Background())
	return lifecycle{status: NotStarted, callbacks: newCallbacks(), ctx: ctx, cancel: cancel}
}

// Callbacks implements Object.
func (l *lifecycle) Callbacks() *Callbacks { return l.callbacks }

// Close implements Object.
func (l *lifecycle) Close() {
	l.callbacks.close(nil)
	l.cancel()
}

func (l *lifecycle) currentStatus() Status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

// transition changes the driver's status to the given one, provided that the current status is listed in from. It
// returns the previous status and whether the status changed.
func (l *lifecycle) transition(to Status, from ...Status) (was Status, turned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	was = l.status
	if slices.Contains(from, was) {
		l.status = to
		return was, true
	}
	return was, false
}

// join waits until the last callback has run. No callback runs after join returns.
func (l *lifecycle) join() Status {
	if l.currentStatus() == NotStarted {
		return NotStarted
	}
	<-l.callbacks.done
	return l.currentStatus()
}

// logger returns a logger that writes to standard error at the given level or above. Like Mesos's library, it honors
// MESOS_QUIET and MESOS_LOGGING_LEVEL.
func logger(level slog.Level) *slog.Logger {
	if quiet := os.Getenv("MESOS_QUIET"); quiet == "1" || strings.EqualFold(quiet, "true") {
		return slog.New(slog.DiscardHandler)
	}
	switch strings.ToUpper(os.Getenv("MESOS_LOGGING_LEVEL")) {
	case "WARNING":
		level = max(level, slog.LevelWarn)
	case "ERROR":
		level = slog.LevelError
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("from", "libmesos")
}
