package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// openLog returns the daemon's log. SIGHUP, which logrotate sends, opens its file anew and
// changes nothing else. end ends that.
func openLog(file, level string) (log *slog.Logger, end func(), err error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, nil, fmt.Errorf("invalid --log-level %q: must be debug, info, warn or error", level)
	}
	out := &logFile{path: file, file: os.Stderr}
	if err := out.reopen(); err != nil {
		return nil, nil, fmt.Errorf("failed to open the log file: %w", err)
	}
	log = slog.New(slog.NewTextHandler(&impatient{out: out}, &slog.HandlerOptions{Level: l}))
	hangups, over := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(hangups, syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // else the daemon ends with who reads its standard error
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

// logPatience is how long the daemon waits for a line of its log to be taken.
const logPatience = time.Second

// impatient drops lines while one is not taken, as by a pipe that nobody reads or a disk that hangs: the daemon
// has to go on. Its handler calls Write for one line at a time.
type impatient struct {
	out     io.Writer
	writing chan error // has the outcome of the last line when there is one; nil: that was waited for
	dropped int
}

func (w *impatient) Write(line []byte) (int, error) {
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
	case <-time.After(logPatience):
		w.writing = done
		return 0, os.ErrDeadlineExceeded
	}
}

// logFile is a file that may be moved away while it is written to, or standard error if it has no path.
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
