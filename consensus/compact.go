package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

const (
	largeLog     = 32 << 20 // bytes of applied entries that trigger a snapshot, regardless of the entry count
	trailingLogs = 1024     // entries retained after a snapshot, for followers that lag slightly
	trailingFew  = 64       // replaces trailingLogs when the snapshot was triggered by largeLog
)

// reloadConfig applies change to Raft's reloadable configuration.
func (q *Quorum) reloadConfig(r *raft.Raft, change func(*raft.ReloadableConfig)) error {
	q.reloads.Lock()
	defer q.reloads.Unlock()
	rc := r.ReloadableConfig()
	change(&rc)
	return r.ReloadConfig(rc)
}

// compactLoop takes a snapshot and truncates the log after every largeLog bytes. Raft's own threshold only counts
// entries, which is not enough when a framework keeps overwriting a 1 MB variable.
func (q *Quorum) compactLoop(ctx context.Context, r *raft.Raft) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.replica.large:
		}
		err := q.reloadConfig(r, func(rc *raft.ReloadableConfig) { rc.TrailingLogs = trailingFew })
		if err == nil {
			err = r.Snapshot().Error()
		}
		err = errors.Join(err, q.reloadConfig(r, func(rc *raft.ReloadableConfig) { rc.TrailingLogs = trailingLogs }))
		if err != nil && ctx.Err() == nil {
			q.cfg.Log.Warn("failed to compact the Raft log", "err", err)
		}
	}
}
