package node

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"muster/node/snapshot"
	"muster/telemetry/metrics"
)

// snapshotSchedule holds the destination of periodic snapshots and the time when the next one is due.
type snapshotSchedule struct {
	folder   snapshot.Folder
	key      snapshot.Key
	interval time.Duration
	due      atomic.Pointer[time.Time] // when the next snapshot is due, on the monotonic clock
	saved    *metrics.Counter
	failed   *metrics.Counter
}

// snapshotRetry is the delay before a failed snapshot is retried.
const snapshotRetry = time.Minute

// newSnapshotSchedule returns nil if periodic snapshots are disabled.
func (n *Node) newSnapshotSchedule() (*snapshotSchedule, error) {
	key, err := n.cfg.SealingKey()
	if err != nil || n.cfg.SnapshotDir == "" {
		return nil, err
	}
	k := &snapshotSchedule{
		folder: snapshot.Folder{Dir: n.cfg.SnapshotDir, Cluster: n.mesh.ClusterName(), ID: n.mesh.ClusterID(), Node: n.cfg.Name, Keep: n.cfg.SnapshotsKept},
		key:    key, interval: n.cfg.SnapshotInterval,
		saved: n.metrics.Counter("snapshots/saved"), failed: n.metrics.Counter("snapshots/failed"),
	}
	k.dueIn(0)
	n.metrics.Gauge("snapshots/overdue_secs", func() float64 { return max(0, time.Since(k.next()).Seconds()) })
	return k, nil
}

func (k *snapshotSchedule) next() time.Time { return *k.due.Load() }

func (k *snapshotSchedule) dueIn(d time.Duration) { k.due.Store(new(time.Now().Add(d))) }

// snapshotLoop periodically saves a snapshot of the replicated state.
func (n *Node) snapshotLoop(ctx context.Context) error {
	k := n.snapshots
	if k == nil {
		return nil
	}
	// Continue the schedule from the latest snapshot, which may be from an earlier run of the daemon.
	latest, err := runDetached(ctx, func() (time.Time, error) { return k.folder.Latest(time.Now()) })
	if err == nil && !latest.IsZero() {
		k.dueIn(time.Until(latest.Add(k.interval)))
	}
	complained := ""
	for pause := time.Until(k.next()); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		file, err := runDetached(ctx, func() (string, error) { return n.putSnapshot(ctx) })
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			k.failed.Inc()
			why := err.Error()
			if errno, ok := errors.AsType[syscall.Errno](err); ok {
				why = errno.Error() // omit the file name, which differs on each attempt
			}
			if why != complained {
				n.log.Warn("failed to save snapshot; will retry", "dir", k.folder.Dir, "err", err)
			}
			complained, pause = why, min(snapshotRetry, k.interval)
		default:
			k.saved.Inc()
			k.dueIn(k.interval)
			complained, pause = "", k.interval
			n.log.Info("snapshot saved", "file", file)
		}
	}
}

// runDetached runs a function in a new goroutine, and returns when the function finishes or ctx is canceled. It is used
// for disk operations that may hang, for example on an unresponsive network file system.
func runDetached[T any](ctx context.Context, do func() (T, error)) (none T, err error) {
	type outcome struct {
		value T
		err   error
	}
	done := make(chan outcome, 1)
	go func() {
		value, err := do()
		done <- outcome{value, err}
	}()
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// putSnapshot fetches the current replicated state from the leader and saves it.
func (n *Node) putSnapshot(ctx context.Context) (string, error) {
	saved, err := n.leader.SavedRegistry(ctx)
	if err != nil {
		return "", err
	}
	sealed, err := n.snapshots.key.Seal(saved)
	if err != nil {
		return "", err
	}
	return n.snapshots.folder.Put(time.Now(), sealed)
}
