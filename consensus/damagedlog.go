package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"muster/isolate/durable"

	"github.com/hashicorp/raft"
)

// lostFile is the name of a marker file. While the file exists, this node must not vote, because the node has lost its
// record of earlier votes. The file also serves as the downgrade fence; see readFence.
const lostFile = "lost"

// asideDir is the subdirectory to which MoveLogAside moves a corrupt log and its snapshots.
const asideDir = "damaged"

// errLost is returned when Raft tries to store a vote while lostFile exists.
var errLost = errors.New("this node's Raft log was lost; it will not vote until the leader has demoted it and promoted it again")

// MoveLogAside moves the corrupt log and snapshots of a stopped node to a subdirectory of dir, and returns the path of
// that subdirectory. Files from an earlier move are replaced. If MoveLogAside is interrupted by a crash, calling it
// again completes the move.
//
// The node can then rejoin with an empty log, which the leader fills. The node no longer knows which votes it cast and
// which entries it acknowledged, so it does not vote until a leader has demoted it to a standby.
func MoveLogAside(dir string) (aside string, err error) {
	aside = filepath.Join(dir, asideDir)
	if err := errors.Join(markLost(dir), os.MkdirAll(aside, 0o700)); err != nil {
		return "", fmt.Errorf("move the damaged log aside: %w", err)
	}
	for _, part := range []string{"log", "snapshots"} {
		from, to := filepath.Join(dir, part), filepath.Join(aside, part)
		if _, err := os.Stat(from); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := errors.Join(os.RemoveAll(to), os.Rename(from, to)); err != nil {
			return "", fmt.Errorf("move the damaged log aside: %w", err)
		}
	}
	return aside, durable.SyncDir(dir)
}

func markLost(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, lostFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), durable.SyncDir(dir))
}

func (s *store) readLost() error {
	_, err := os.Stat(filepath.Join(s.dir, lostFile))
	s.lost.Store(err == nil)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return err
}

// clearLost removes the lost-log marker, which allows the node to vote again.
func (s *store) clearLost() error {
	err := os.Remove(filepath.Join(s.dir, lostFile))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := durable.SyncDir(s.dir); err != nil {
		return err
	}
	s.lost.Store(false)
	return nil
}

// watchFirstCommit intercepts incoming requests to record the leader's commit index in c.firstCommit. The index comes
// from the first replication request, because heartbeats do not carry it. Call watchFirstCommit before starting Raft,
// and call stop after Raft has shut down.
func (c *raftTransport) watchFirstCommit() (stop func()) {
	passed, done := make(chan raft.RPC), make(chan struct{})
	in := c.incoming.calls
	c.consumed = passed
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case rpc := <-in:
				if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
					c.firstCommit.CompareAndSwap(0, req.LeaderCommitIndex)
				}
				select {
				case passed <- rpc:
				case <-done:
					return
				}
			case <-done:
				return
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

// Consumer returns the channel from which Raft receives incoming RPCs.
func (c *raftTransport) Consumer() <-chan raft.RPC { return c.consumed }
