package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
)

// raftLog forwards Raft's hclog output to slog. It lowers every message by one level, because most of Raft's errors
// only mean that a peer is not responding, and it rate-limits repeated messages.
type raftLog struct {
	log  *slog.Logger
	last map[string]time.Time // when each message was last logged; bounded, because the messages are constants
}

// ErrLogged marks an error of Transport.Dial whose cause the caller has logged, so that each retry does not repeat it.
var ErrLogged = errors.New("cannot connect")

const repeatAfter = 10 * time.Second

func newRaftLog(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&raftLog{log.With("part", "raft"), map[string]time.Time{}})
	return l
}

// Accept implements hclog.SinkAdapter. hclog never calls it concurrently.
func (l *raftLog) Accept(_ string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch level {
	case hclog.Trace:
		return
	case hclog.Warn:
		to = slog.LevelInfo
	case hclog.Error:
		to = slog.LevelWarn
	}
	if slices.ContainsFunc(args, isLogged) {
		to = slog.LevelDebug
	}
	if !l.log.Enabled(context.Background(), to) {
		return
	}
	if now := time.Now(); to > slog.LevelDebug {
		if now.Sub(l.last[msg]) < repeatAfter {
			return
		}
		l.last[msg] = now
	}
	attrs := make([]any, 0, len(args))
	for i := 0; i+1 < len(args); i += 2 {
		attrs = append(attrs, fmt.Sprint(args[i]), plain(args[i+1]))
	}
	l.log.Log(context.Background(), to, msg, attrs...)
}

func isLogged(arg any) bool {
	err, _ := arg.(error)
	return errors.Is(err, ErrLogged)
}

// plain converts hclog's format values, errors and Stringers to strings.
func plain(v any) any {
	switch v := v.(type) {
	case hclog.Format:
		if len(v) == 0 {
			return ""
		}
		return fmt.Sprintf(fmt.Sprint(v[0]), v[1:]...)
	case error:
		return v.Error()
	case fmt.Stringer:
		return v.String()
	default:
		return v
	}
}
