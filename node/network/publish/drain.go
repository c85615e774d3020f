package publish

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const (
	// drainTimeout is how long TCP connections may continue in a process that is stopped without a successor.
	drainTimeout = time.Minute
	// stopPollInterval is how often a replaced process checks whether its successor has been stopped.
	stopPollInterval = time.Second
)

// drain waits for the open connections to finish. It calls abort to reset those that must not continue.
//
// A replaced process has no time limit, because a database's clients stay connected for weeks. TCP keepalives close
// the connections of vanished peers.
func (f *forwarder) drain(abort func()) {
	finished := make(chan struct{})
	go func() {
		f.running.Wait()
		close(finished)
	}()

	if f.sockets.IsReplaced() {
		f.awaitStop(finished)
	} else {
		select {
		case <-finished:
		case <-time.After(drainTimeout):
		}
	}
	abort()
	<-finished
}

// awaitStop returns when Stop has deleted the status file, or finished is closed. Stop signals only the newest process.
func (f *forwarder) awaitStop(finished <-chan struct{}) {
	for {
		select {
		case <-finished:
			return
		case <-time.After(stopPollInterval):
		}
		if _, err := os.Stat(filepath.Join(f.cfg.Dir, statusFile)); errors.Is(err, fs.ErrNotExist) {
			return
		}
	}
}
