package runc

import (
	"encoding/json"
	"fmt"
	"os"
	"syscall"
	"time"

	"muster/isolate/runc/state"
)

// watchdog is a process that applies the fallback weights when the daemon stops sending them. See state.WatchdogVerb.
type watchdog struct {
	pipe   *os.File
	exited chan struct{}
}

// notifyWatchdog sends the fallback weights to the watchdog, and starts a new one if it has exited.
func (d *Driver) notifyWatchdog(fallback state.BatchWeights) (err error) {
	b := &d.batch
	if b.watchdog != nil {
		if b.watchdog.send(fallback) == nil {
			return nil
		}
		b.watchdog.stop()
	}
	if b.watchdog, err = d.startWatchdog(); err != nil {
		return err
	}
	return b.watchdog.send(fallback)
}

func (d *Driver) startWatchdog() (*watchdog, error) {
	if err := d.program.load(); err != nil {
		return nil, fmt.Errorf("load the shim: %w", err)
	}
	log, err := os.OpenFile(d.dir("watchdog").Log(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	input, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer input.Close()

	pid, err := syscall.ForkExec("/proc/self/fd/3", []string{state.Name, state.WatchdogVerb}, &syscall.ProcAttr{
		Dir:   "/",
		Env:   []string{"GOMAXPROCS=1"},
		Files: []uintptr{input.Fd(), log.Fd(), log.Fd(), d.program.file.Fd()},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		pipe.Close()
		return nil, err
	}
	err = d.Detach(pid) // before the process can be reaped, so that the PID is still its own
	w := &watchdog{pipe: pipe, exited: make(chan struct{})}
	go func() {
		wait(pid)
		close(w.exited)
	}()
	if err != nil {
		w.stop()
		return nil, err
	}
	return w, nil
}

// watchdogWait limits how long a stopped watchdog can block the daemon.
const watchdogWait = time.Second

func (w *watchdog) send(fallback state.BatchWeights) error {
	if err := w.pipe.SetWriteDeadline(time.Now().Add(watchdogWait)); err != nil {
		return err
	}
	return json.NewEncoder(w.pipe).Encode(fallback)
}

func (w *watchdog) stop() {
	w.pipe.Close()
	select {
	case <-w.exited:
	case <-time.After(watchdogWait):
	}
}
