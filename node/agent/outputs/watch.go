package outputs

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
	"muster/isolate/logs"
	"muster/node/agent/loop"
)

// Polling intervals for output files. A fast-growing file is polled more often. The next poll is due when the file is
// expected to have used half of the space that is left below its limit, but never sooner than minInterval.
const (
	interval    = time.Second
	minInterval = 100 * time.Millisecond
)

// quietInterval is how long a file must stay unchanged before inotify watches it instead. An empty file does not wait.
const quietInterval = 10 * time.Second

// quietPollInterval is how often a quiet file is still polled, because a write through mmap causes no event.
const quietPollInterval = time.Minute

// listInterval is how long the files of an exited container may still be polled every second. Listing the files of all
// containers costs more than polling them. While all files are quiet, they are listed once per quietPollInterval.
const listInterval = 10 * time.Second

// Watcher periodically polls output files in background jobs, for as long as there are files to watch. Only the event
// loop may use it.
type Watcher struct {
	loop    *loop.Loop
	running func() []File // returns the files of all running containers
	log     *slog.Logger
	watch   *Watch // state of the polling job; nil while polling is stopped
	begun   []File // files added since the last poll; their containers may have exited

	outdated atomic.Bool // tells the polling job that its list lacks files
}

// NewWatcher returns a Watcher that is idle until ContainerStarted is called.
func NewWatcher(l *loop.Loop, running func() []File, log *slog.Logger) *Watcher {
	return &Watcher{loop: l, running: running, log: log}
}

// ContainerStarted starts polling the files of a container that has started. The container may already have exited.
func (w *Watcher) ContainerStarted(files []File) {
	if len(files) == 0 {
		return
	}
	w.begun = append(w.begun, files...)
	w.outdated.Store(true)
	if w.watch == nil {
		w.watch = NewWatch(w.log)
		w.loop.After(0, w.poll)
	}
}

// poll lists the files and polls them in a background job, again and again until no files are left.
func (w *Watcher) poll() {
	all := append(w.running(), w.begun...)
	w.begun = nil
	w.outdated.Store(false)
	w.loop.Spawn(func() {
		w.pollUntilOutdated(w.loop.Context(), all)
		w.loop.Post(func() {
			if len(all) == 0 && len(w.begun) == 0 {
				w.watch = nil
				return
			}
			w.poll()
		})
	})
}

// pollUntilOutdated returns when the next poll is due and needs a new list of files.
func (w *Watcher) pollUntilOutdated(ctx context.Context, all []File) {
	w.watch.SetFiles(ctx, all)
	timer := time.NewTimer(w.watch.Poll(ctx))
	defer timer.Stop()
	for listed := time.Now(); ; timer.Reset(w.watch.Poll(ctx)) {
		select {
		case <-ctx.Done():
			w.watch.SetFiles(ctx, nil) // releases the inotify watches
			return
		case <-timer.C:
		}
		maxAge := listInterval
		if w.watch.allQuiet {
			maxAge = quietPollInterval
		}
		if len(all) == 0 || w.outdated.Load() || time.Since(listed) >= maxAge {
			return
		}
	}
}

// Watch holds the state of the files from the last poll. It is not safe for concurrent use.
type Watch struct {
	rotator *logs.Rotator
	log     *slog.Logger
	files   map[string]*watched // watched files by path

	polled   time.Time   // the last call of Poll
	swept    time.Time   // when the quiet files were last polled
	allQuiet bool        // as of the last call of Poll
	woken    atomic.Bool // set by quietFiles when a file is no longer quiet
}

// NewWatch returns an empty Watch.
func NewWatch(log *slog.Logger) *Watch {
	return &Watch{rotator: logs.New(log), log: log, files: map[string]*watched{}}
}

// watched is a file with its size at the last poll.
type watched struct {
	File
	watch   *Watch
	size    int64
	at      time.Time // when the size was last known to be current
	polled  time.Time
	asleep  bool      // the file was quiet after its last poll, so its size was current until the last Watch.Poll
	watchAt time.Time // when the file counts as quiet, unless it changes
	failed  bool      // a rotation failure has been logged
	listed  bool      // the file is part of the list that SetFiles is applying

	quiet      atomic.Bool // set and cleared by quietFiles
	descriptor int32       // owned by quietFiles
}

// SetFiles replaces the files to poll. A file that is no longer listed is checked one last time.
func (w *Watch) SetFiles(ctx context.Context, all []File) {
	for _, o := range all {
		f := w.files[o.path]
		if f == nil {
			f = w.add(o)
		}
		f.limit, f.listed = o.limit, true
	}
	for path, f := range w.files {
		if !f.listed {
			quietFiles.remove(f)
			w.pollFile(ctx, f)
			delete(w.files, path)
		}
		f.listed = false
	}
}

// add starts polling a file, and resumes a rotation that a previous daemon left unfinished.
func (w *Watch) add(file File) *watched {
	f := &watched{File: file, watch: w}
	w.files[f.path] = f
	w.allQuiet = false
	if written(f.path) > 0 || logs.HasPendingCopy(f.dir, f.name) {
		f.watchAt = time.Now().Add(quietInterval)
		w.rotate(f)
	}
	return f
}

// Poll rotates the files that have reached their size limit, and returns the delay until the next call.
func (w *Watch) Poll(ctx context.Context) time.Duration {
	now, before := time.Now(), w.polled
	w.polled = now
	quietFiles.readEvents()

	woken := w.woken.Swap(false)
	sweep := now.Sub(w.swept) >= quietPollInterval
	if sweep {
		w.swept = now
	} else if w.allQuiet && !woken {
		return interval
	}

	wait := interval
	w.allQuiet = true
	for _, f := range w.files {
		quiet := f.quiet.Load()
		if quiet && !sweep {
			continue
		}
		if f.asleep {
			f.at = before
		}
		if !quiet && !now.Before(f.watchAt) {
			quietFiles.add(f) // before the poll, so that no write falls between the two
			f.watchAt = now.Add(quietInterval)
		}
		f.polled = now
		wait = min(wait, w.pollFile(ctx, f))
		f.asleep = f.quiet.Load()
		w.allQuiet = w.allQuiet && f.asleep
	}
	return max(wait, minInterval)
}

// pollFile rotates a file if it has reached its size limit. It returns how long the file would take, at its current
// growth rate, to use half of the space that is left below the limit.
func (w *Watch) pollFile(ctx context.Context, f *watched) time.Duration {
	if ctx.Err() != nil {
		return 0
	}
	size, now := written(f.path), time.Now()
	if size != f.size {
		w.recordTime(f)
		quietFiles.remove(f)
		f.watchAt = now.Add(quietInterval)
	}
	if size >= f.limit.Size {
		w.rotate(f)
		f.size, f.at = written(f.path), now
		return minInterval
	}
	grown, took := size-f.size, now.Sub(f.at)
	f.size, f.at = size, now
	if grown <= 0 || took <= 0 {
		return interval
	}
	return time.Duration(float64(f.limit.Size-size) / float64(grown) * float64(took) / 2)
}

// written is like logs.StoredBytes, but uses a single system call. That call follows any symbolic links that a task has
// put in the parent directories. This is harmless, because Rotate opens the file safely and then just finds a different
// file or none.
func written(path string) int64 {
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return 0
	}
	return min(st.Size, st.Blocks*512)
}

// rotate rotates an output file. Only the first failure for each file is logged.
func (w *Watch) rotate(f *watched) {
	dir, err := beneath.Open(f.root, f.dir)
	if err == nil {
		err = errors.Join(w.rotator.Rotate(dir, f.name, f.limit), dir.Close())
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) || f.failed {
		return
	}
	f.failed = true
	w.log.Warn("failed to rotate output file", "directory", f.dir, "file", f.name, "err", err)
}

// recordTime records when a file reached its length. After a failure, `logs --since` prints more than it needs to.
func (w *Watch) recordTime(f *watched) {
	dir, err := beneath.Open(f.root, f.dir)
	if err == nil {
		err = errors.Join(logs.RecordTime(dir, f.name), dir.Close())
	}
	if err != nil {
		w.log.Debug("failed to record the time of output", "directory", f.dir, "file", f.name, "err", err)
	}
}
