package nameserver

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
)

// A map can have an entry that the node has never requested, because the map is whole or the service runs nearby. Both
// can change. The server therefore reports the names that it resolves, so that they still work offline afterwards.

const (
	useReportInterval = time.Minute
	maxUseReports     = 512 // per interval
)

func (h *handler) keep(k netmap.Key) {
	if keep := h.currentSources().keep; keep != nil {
		keep(k)
	}
}

// keepName reports a name in one of the map's zones, if it exists.
func (h *handler) keepName(x *mapIndex, name string) {
	first, _, _ := strings.Cut(name, ".")
	if _, isContainer := x.containerAddress(first); !isContainer && len(x.addresses(name)) > 0 {
		h.keep(netmap.NameKey(name))
	}
}

// keepMesosService reports the service of a .mesos name, if there is one.
func (h *handler) keepMesosService(x *mapIndex, name string) {
	if service := mesosServiceOf(name); len(x.mesosNames()[service]) > 0 {
		h.keep(netmap.MesosKey(service))
	}
}

// useReporter passes the used keys from muster-net to the daemon. It reports each key at most once per interval.
type useReporter struct {
	queue  chan netmap.Key
	unsent atomic.Int32

	mu       sync.Mutex
	reported map[netmap.Key]bool
	since    time.Time
}

func newUseReporter() *useReporter { return &useReporter{queue: make(chan netmap.Key, maxUseReports)} }

func (r *useReporter) add(k netmap.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) >= useReportInterval && r.unsent.Load() == 0 {
		r.reported, r.since = map[netmap.Key]bool{}, time.Now()
	}
	if !r.reported[k] && len(r.reported) < maxUseReports {
		r.reported[k] = true
		r.unsent.Add(1)
		r.queue <- k // never blocks, because an interval starts with an empty queue
	}
}

// run sends the keys until ctx is done. They wait in the queue while the daemon is down.
func (r *useReporter) run(ctx context.Context, send func(context.Context, netmap.Key) error, log *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case k := <-r.queue:
			for err := send(ctx, k); err != nil && backoff.Sleep(ctx, fetchTimeout); err = send(ctx, k) {
				log.Debug("failed to report a used name to the daemon", "key", k, "err", err)
			}
			r.unsent.Add(-1)
		}
	}
}
