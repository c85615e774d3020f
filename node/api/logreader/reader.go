package logreader

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/logs"
	"muster/isolate/logs/grep"
	"muster/node/api/logstream"
	"muster/node/feature"
)

const (
	pollInterval = 250 * time.Millisecond // for a file that cannot be watched, or does not exist yet
	// rewatchInterval limits how long a watch stays on a file after its path has come to mean another one.
	rewatchInterval = 10 * time.Second
)

// Source provides output files. An error with status 503 concerns the whole source, and any other only one file.
type Source interface {
	// ReadOutput is like logs.Read.
	ReadOutput(path string, position int64, buf []byte) (logs.Chunk, error)
	// OutputSamples is like logs.Samples.
	OutputSamples(path string) ([]logs.Sample, error)
	// WatchOutput calls changed, which must not block, after writes to the file.
	WatchOutput(path string, changed func()) (stop func(), err error)
}

// Reader serves requests. The zero value is ready to use, and is safe for concurrent use.
type Reader struct {
	searching sync.Mutex // held while a block is matched, so that all searches together use at most one CPU
}

// Validate returns an error if Read cannot serve a request.
func Validate(req logstream.Request) error {
	if _, err := compile(req.Grep); err != nil {
		return err
	}
	return req.Validate()
}

// compile returns nil for an empty pattern.
func compile(pattern string) (*grep.Matcher, error) {
	if pattern == "" {
		return nil, nil
	}
	m, err := grep.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("grep is %.40q: %w", pattern, err)
	}
	return m, nil
}

// Read passes the frames for a valid request to send, which must not retain their data. It returns nil after Finished.
func (r *Reader) Read(ctx context.Context, src Source, req logstream.Request, send func(logstream.Frame) error) error {
	matcher, err := compile(req.Grep)
	if err != nil {
		return err
	}
	s := &session{
		Request: req, source: src, output: send, matcher: matcher, searching: &r.searching, wake: make(chan struct{}, 1),
	}

	files := make([]*file, len(req.Files))
	inPast := !req.Until.IsZero() && req.Until.At.Before(time.Now())
	for i, f := range req.Files {
		files[i] = &file{File: f, index: i, followed: req.Follows(f) && !inPast}
	}
	slices.SortStableFunc(files, func(a, b *file) int { return cmp.Compare(a.Order, b.Order) })
	defer func() {
		for _, f := range files {
			f.stopWatching()
		}
	}()

	s.sendExisting(ctx, files)
	s.send(logstream.Frame{Type: logstream.Current})
	s.follow(ctx, slices.Clone(files))
	s.send(logstream.Frame{Type: logstream.Finished})
	return s.err
}

// session is the state of one request.
type session struct {
	logstream.Request
	source    Source
	output    func(logstream.Frame) error
	matcher   *grep.Matcher // nil selects all lines
	searching *sync.Mutex
	wake      chan struct{} // signals that a file has changed

	block, matches []byte // reused buffers
	err            error  // why the session has stopped; nothing is sent after it is set
}

// file is the progress in one file.
type file struct {
	logstream.File
	index    int
	followed bool
	ended    bool

	position int64 // of the next byte to examine
	reported int64 // the position in the latest frame
	limit    int64 // where the selected output ended at the latest refresh
	samples  []logs.Sample

	unwatch func() // nil unless the file is watched
	changed atomic.Bool
}

func (f *file) stopWatching() {
	if f.unwatch != nil {
		f.unwatch()
		f.unwatch = nil
	}
}

func (s *session) send(frame logstream.Frame) {
	if s.err == nil {
		s.err = s.output(frame)
	}
}

// isRunning reports whether the session continues.
func (s *session) isRunning(ctx context.Context) bool {
	if s.err == nil {
		s.err = context.Cause(ctx)
	}
	return s.err == nil
}

// sendExisting sends the output that the files have now. They are sorted by Order.
func (s *session) sendExisting(ctx context.Context, files []*file) {
	for len(files) > 0 {
		n := 0
		for ; n < len(files) && files[n].Order == files[0].Order && s.isRunning(ctx); n++ {
			s.open(ctx, files[n])
		}
		if !s.isRunning(ctx) {
			return
		}
		s.sendByTime(ctx, files[:n])
		files = files[n:]
	}
}

// open finds the first position of a file, and sends it.
func (s *session) open(ctx context.Context, f *file) {
	if f.From != nil {
		f.position = *f.From
	}
	s.watch(f) // before the end is read, so that no write is missed

	start := logstream.Frame{Type: logstream.Start, File: f.index}
	rotated := false
	err := s.refresh(f)
	if err == nil {
		start.Written = f.samples[len(f.samples)-1].Position
		start.Earlier, rotated, err = s.seek(ctx, f)
	}
	s.handleError(f, err)
	if f.ended {
		return
	}

	start.Position = f.position
	f.reported = f.position
	s.send(start)
	if rotated {
		s.send(logstream.Frame{Type: logstream.Rotated, File: f.index})
	}
}

// watch starts or renews the watch of a followed file. If that fails, the file is polled.
func (s *session) watch(f *file) {
	if !f.followed {
		return
	}
	unwatch, err := s.source.WatchOutput(f.Path, func() {
		f.changed.Store(true)
		select {
		case s.wake <- struct{}{}:
		default:
		}
	})
	f.stopWatching()
	if err == nil {
		f.unwatch = unwatch
	}
}

// handleError ends a file that cannot be read. A followed file that does not exist is awaited instead.
func (s *session) handleError(f *file, err error) {
	if err == nil {
		return
	}
	f.samples = nil
	f.limit = f.position
	f.stopWatching()

	status := feature.Status(err)
	if status == http.StatusServiceUnavailable {
		s.err = cmp.Or(s.err, err)
		return
	}
	if status != http.StatusNotFound || !f.followed {
		s.send(logstream.Frame{Type: logstream.Error, File: f.index, Status: status, Message: err.Error()})
		s.end(f)
	}
}

func (s *session) end(f *file) {
	if !f.ended {
		f.ended = true
		f.stopWatching()
		s.send(logstream.Frame{Type: logstream.End, File: f.index})
	}
}

// follow sends new output until all files have ended.
func (s *session) follow(ctx context.Context, files []*file) {
	rewatch := time.NewTicker(rewatchInterval)
	defer rewatch.Stop()
	var until <-chan time.Time
	if !s.Until.IsZero() {
		until = time.After(time.Until(s.Until.At))
	}

	for s.isRunning(ctx) {
		files = slices.DeleteFunc(files, func(f *file) bool { return f.ended })
		if len(files) == 0 {
			return
		}
		var poll <-chan time.Time
		if slices.ContainsFunc(files, func(f *file) bool { return f.unwatch == nil }) {
			poll = time.After(pollInterval)
		}

		all := false
		select {
		case <-ctx.Done():
			continue
		case <-s.wake:
		case <-poll:
		case <-rewatch.C:
			all = true
		case <-until:
			all = true
			for _, f := range files {
				f.followed = false
			}
		}
		s.sendByTime(ctx, s.refreshChanged(files, all))
	}
}

// refreshChanged refreshes and returns the files that may have new output.
func (s *session) refreshChanged(files []*file, all bool) (changed []*file) {
	for _, f := range files {
		unwatched := all || f.unwatch == nil
		if unwatched {
			s.watch(f)
		}
		if (f.changed.Swap(false) || unwatched) && s.err == nil {
			s.handleError(f, s.refresh(f))
			changed = append(changed, f)
		}
	}
	return changed
}
