package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

const (
	largeLog     = 32 << 20 // bytes of applied entries that trigger a snapshot, regardless of the entry count
	trailingLogs = 1024     // entries retained after a snapshot, for followers that lag slightly
	trailingFew  = 64       // entries retained after a snapshot that was triggered by largeLog
)

// compactLoop takes a snapshot and truncates the log whenever largeLog more bytes have been applied. Raft's own
// snapshot threshold counts only entries, not bytes. With that threshold alone, the log would grow too large when a
// framework keeps overwriting a 1 MB variable.
//
// The log must also have outgrown the stored entries. Otherwise each byte of a large state would be written many times.
func (q *Quorum) compactLoop(ctx context.Context, r *raft.Raft, timers *raftTimers) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.replica.large:
		}
		timers.update(func(c *raft.Config) { c.TrailingLogs = trailingFew })
		err := r.Snapshot().Error()
		timers.update(func(c *raft.Config) { c.TrailingLogs = trailingLogs })
		if err != nil && ctx.Err() == nil {
			q.cfg.Log.Warn("failed to compact the Raft log", "err", err)
		}
	}
}
