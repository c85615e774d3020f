package daemon

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// openLog returns the daemon's logger. When the daemon receives SIGHUP, for example from logrotate, it reopens the log
// file and keeps running. The returned function end stops handling the signal and closes the file.
func openLog(file, level string, copies ...io.Writer) (log *slog.Logger, end func(), err error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, nil, fmt.Errorf("invalid --log-level %q: must be debug, info, warn or error", level)
	}
	out := &logFile{path: file, file: os.Stderr}
	if err := out.reopen(); errors.Is(err, syscall.EROFS) {
		fmt.Fprintln(os.Stderr, "muster: warning: logging to standard error:", err)
	} else if err != nil {
		return nil, nil, fmt.Errorf("failed to open the log file: %w", err)
	}
	all := teeWriter{{out: out}}
	for _, w := range copies {
		all = append(all, &droppingWriter{out: w})
	}
	log = slog.New(slog.NewTextHandler(all, &slog.HandlerOptions{Level: l}))
	hangups, over := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // otherwise the daemon dies when the reader of its standard error exits
	go func() {
		defer out.Close()
		for {
			select {
			case <-hangups:
				if err := out.reopen(); err != nil {
					log.Error("failed to reopen log file, still using the old one", "err", err)
				}
				log.Info("received SIGHUP; settings are not reloaded until the daemon restarts")
			case <-over:
				return
			}
		}
	}()
	return log, func() { signal.Stop(hangups); close(over) }, nil
}

// teeWriter is like io.MultiWriter, but continues after an error.
type teeWriter []*droppingWriter

func (all teeWriter) Write(line []byte) (_ int, err error) {
	for _, w := range all {
		_, failure := w.Write(line)
		err = errors.Join(err, failure)
	}
	return len(line), err
}

// logWriteTimeout is how long the daemon waits for a log line to be written.
const logWriteTimeout = time.Second

// droppingWriter drops log lines while a write is blocked, for example by a full pipe or a hung disk, so that the
// daemon keeps running. The slog handler serializes calls to Write.
type droppingWriter struct {
	out     io.Writer
	writing chan error // receives the result of a write that timed out; nil if the last write completed in time
	dropped int
}

func (w *droppingWriter) Write(line []byte) (int, error) {
	if w.writing != nil && len(w.writing) == 0 {
		w.dropped++
		return 0, os.ErrDeadlineExceeded
	}
	var text []byte
	if w.dropped > 0 {
		text = fmt.Appendf(text, "time=%s level=WARN msg=\"dropped log lines while log output was blocked\" dropped_lines=%d\n", time.Now().Format(time.RFC3339), w.dropped)
	}
	text = append(text, line...)
	done := make(chan error, 1)
	go func() {
		_, err := w.out.Write(text)
		done <- err
	}()
	w.writing, w.dropped = nil, 0
	select {
	case err := <-done:
		return len(line), err
	case <-time.After(logWriteTimeout):
		w.writing = done
		return 0, os.ErrDeadlineExceeded
	}
}

// logFile is a log file that can be reopened after rotation. With an empty path it writes to standard error.
type logFile struct {
	path string

	mu   sync.Mutex
	file io.WriteCloser
}

func (l *logFile) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.file.Write(b)
}

func (l *logFile) reopen() error {
	if l.path == "" {
		return nil
	}
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	old := l.file
	l.file = f
	if old == os.Stderr {
		return nil
	}
	return old.Close()
}

func (l *logFile) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == os.Stderr {
		return nil
	}
	return l.file.Close()
}
