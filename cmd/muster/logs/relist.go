package logs

import (
	"context"
	"io"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/muster/cli"
	"muster/node/api/logstream"
)

const (
	// Limits of the pause between two lists. Slow lists burden the leader, so they are requested less often.
	minListInterval, maxListInterval = 200 * time.Millisecond, 2 * time.Second

	// The leader reports only changes of tasks, so others are noticed after at most these times.
	recheckWithoutTasks = 5 * time.Second
	recheckWithTasks    = 5 * time.Minute
)

// latestListing is a channel with capacity 1 and a single sender.
type latestListing chan listing

// replace sends a listing in place of one that has not been received.
func (c latestListing) replace(l listing) {
	select {
	case <-c:
	default:
	}
	c <- l
}

// relist calls list whenever its result may differ from the previous one, until it is the last or ctx is done.
func (p *Printer) relist(ctx context.Context, list ListFunc, previous listing, updates latestListing) {
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watch := &taskWatch{changed: make(chan struct{}, 1)}
	watching.Go(func() { p.watchTasks(ctx, watch) })

	wait := p.followWait()
	lastChange := time.Now()
	failed := false
	err := wait.Await(ctx, func() (bool, error) {
		if !failed && watch.await(ctx, p.recheckAfter(previous, watch.isOpen.Load(), lastChange)) {
			lastChange = time.Now()
		}
		if ctx.Err() != nil {
			return true, nil
		}

		began := time.Now()
		sources, more, err := list()
		failed = err != nil
		if failed {
			return false, err
		}
		wait.Interval = min(max(minListInterval, 10*time.Since(began)), maxListInterval)
		previous = listing{sources: sources, more: more && !p.isAfterUntil(began)}
		updates.replace(previous)
		return !previous.more, nil
	})
	if err != nil {
		updates.replace(listing{err: err})
	}
}

// recheckAfter returns how long to wait for a report from the leader. While a task runs, whatever ends the command also
// ends that task.
func (p *Printer) recheckAfter(l listing, isWatching bool, lastChange time.Time) time.Duration {
	limit := recheckWithTasks
	if !isWatching {
		limit = min(max(minListInterval, time.Since(lastChange)/4), maxListInterval)
	} else if !slices.ContainsFunc(l.sources, func(s Source) bool { return !s.Done }) {
		limit = min(time.Since(lastChange)/4, recheckWithoutTasks)
	}
	if !p.Until.Time.IsZero() {
		limit = min(limit, time.Until(p.Until.Time))
	}
	return limit
}

// taskWatch holds the leader's reports about the listed tasks.
type taskWatch struct {
	changed chan struct{}
	isOpen  atomic.Bool
}

// setOpen also signals a change.
func (w *taskWatch) setOpen(isOpen bool) {
	if wasOpen := w.isOpen.Swap(isOpen); !wasOpen && !isOpen {
		return
	}
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// await reports whether a change was signaled in time.
func (w *taskWatch) await(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case <-w.changed:
		return true
	case <-ctx.Done():
		return false
	}
}

// watchTasks receives the leader's reports until ctx is done. Whenever that fails, relist polls and reports the cause.
func (p *Printer) watchTasks(ctx context.Context, w *taskWatch) {
	open := func(ctx context.Context) (io.ReadCloser, error) {
		return p.nodes.Download(ctx, logstream.ChangesPath+"?"+url.Values{"prefix": p.TaskPrefixes}.Encode())
	}
	wait := cli.Wait{Interval: maxListInterval}
	_ = wait.Await(ctx, func() (bool, error) { // it fails only if ctx is done
		_ = receive(ctx, open, func(frame logstream.Frame) {
			if frame.Type == logstream.Changed {
				w.setOpen(true)
			}
		})
		w.setOpen(false)
		return false, nil
	})
}
