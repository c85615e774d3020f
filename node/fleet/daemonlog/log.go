package daemonlog

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"
)

const (
	maxFile      = 2 << 20   // size at which the file replaces its one predecessor
	maxUnwritten = 256 << 10 // bytes held in memory while the disk is full
	maxBacklog   = 1024      // writes by which a follower may lag
)

// Log is the copy of a daemon's log. It is safe for concurrent use.
type Log struct {
	path string

	mu        sync.Mutex
	file      *os.File // nil until the first write
	size      int64
	unwritten []byte
	followers map[chan []byte]bool
}

// New returns the log in a data directory. Once it has been written to, it also receives the process's fatal panic.
func New(dir string) *Log {
	return &Log{path: filepath.Join(dir, "daemon.log"), followers: map[chan []byte]bool{}}
}

// Write appends whole lines. If it fails, readers still see the lines, and the next call retries them.
func (l *Log) Write(lines []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for f := range l.followers {
		select {
		case f <- bytes.Clone(lines):
		default:
			close(f)
			delete(l.followers, f)
		}
	}
	for l.unwritten = append(l.unwritten, lines...); len(l.unwritten) > maxUnwritten; {
		_, l.unwritten, _ = bytes.Cut(l.unwritten, []byte("\n"))
	}
	if err := l.prepareFile(); err != nil {
		return len(lines), err
	}
	n, err := l.file.Write(l.unwritten)
	l.unwritten, l.size = l.unwritten[n:], l.size+int64(n)
	return len(lines), err
}

func (l *Log) prepareFile() error {
	if l.file != nil && l.size < maxFile {
		return nil
	}
	if l.file != nil {
		if err := os.Rename(l.path, l.path+".1"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := l.closeFile(); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	l.file = f
	if l.size, err = f.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	if l.size >= maxFile {
		return l.prepareFile()
	}
	return debug.SetCrashOutput(f, debug.CrashOptions{})
}

func (l *Log) closeFile() error {
	f := l.file
	l.file = nil
	return f.Close()
}

// Follow returns the log so far, and a channel with all later lines. The channel is closed if the caller falls too far
// behind. Unless there is an error, the caller must call stop.
func (l *Log) Follow() (text []byte, later <-chan []byte, stop func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range []string{l.path + ".1", l.path} {
		part, err := os.ReadFile(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, nil, nil, err
		}
		text = append(text, part...)
	}
	f := make(chan []byte, maxBacklog)
	l.followers[f] = true
	return append(text, l.unwritten...), f, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.followers, f)
	}, nil
}

// Since returns text from the first line that was logged at or after t.
func Since(text []byte, t time.Time) []byte {
	for line := range bytes.Lines(text) {
		stamp, _, _ := bytes.Cut(bytes.TrimPrefix(line, []byte("time=")), []byte(" "))
		if logged, err := time.Parse(time.RFC3339, string(stamp)); err == nil && !logged.Before(t) {
			break
		}
		text = text[len(line):]
	}
	return text
}

// Tail returns the last n lines of text.
func Tail(text []byte, n int) []byte {
	start := len(text)
	for ; n > 0 && start > 0; n-- {
		start = bytes.LastIndexByte(text[:start-1], '\n') + 1
	}
	return text[start:]
}
