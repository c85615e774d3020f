package daemon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
)

const (
	watchdogTimeout  = 5 * time.Minute
	watchdogInterval = 30 * time.Second
)

// watchdog makes systemd restart a daemon that hangs; see sd_notify(3). It is enabled only while the node runs. A
// timeout in the unit would also apply to a long start and to the supervisor of an upgrade.
type watchdog struct {
	notify       func(message string) error // nil without a service manager
	waitsForDisk func() bool
	log          *slog.Logger
}

func newWatchdog(onTrial bool, log *slog.Logger) watchdog {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" || onTrial { // a daemon on trial is not the main process, and has its own supervisor
		return watchdog{}
	}
	return watchdog{func(message string) error { return sendDatagram(socket, message) }, hasUninterruptibleThread, log}
}

// start enables the watchdog after the first successful ping. It is disabled when ctx is done or stop is called.
func (w watchdog) start(ctx context.Context, ping func(context.Context) error) (stop func()) {
	if w.notify == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	responses, stopped := make(chan struct{}, 1), make(chan struct{})
	go func() { // not awaited, because ping may hang
		for ping(ctx) == nil {
			if backoff.Wake(responses); !backoff.Sleep(ctx, watchdogInterval) {
				return
			}
		}
	}()
	go func() {
		defer close(stopped)
		w.forwardResponses(ctx, responses)
	}()
	return func() { cancel(); <-stopped }
}

func (w watchdog) forwardResponses(ctx context.Context, responses <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			w.send("WATCHDOG_USEC=0")
			return
		case <-responses:
			w.send(fmt.Sprintf("WATCHDOG_USEC=%d\nWATCHDOG=1", watchdogTimeout.Microseconds()))
		case <-time.After(2 * watchdogInterval):
			if w.waitsForDisk() { // the next daemon would block too, before it has connected
				w.send("WATCHDOG=1")
			}
		}
	}
}

func (w watchdog) send(message string) {
	if err := w.notify(message); err != nil {
		w.log.Warn("failed to notify the systemd watchdog", "err", err)
	}
}

func sendDatagram(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	if err = conn.SetDeadline(time.Now().Add(watchdogInterval)); err == nil {
		_, err = conn.Write([]byte(message))
	}
	return errors.Join(err, conn.Close())
}

// hasUninterruptibleThread reports whether a thread of this process is in the state D, as on a disk that hangs.
func hasUninterruptibleThread() bool {
	threads, _ := filepath.Glob("/proc/self/task/*/stat") // the pattern is valid
	return slices.ContainsFunc(threads, func(path string) bool {
		stat, err := os.ReadFile(path)
		return err == nil && bytes.Contains(stat, []byte(") D "))
	})
}
