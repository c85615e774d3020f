package agent

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"muster/node/agent/checkpoint"
)

func (a *Agent) journalDir() string { return filepath.Join(a.cfg.Dir, "checkpoint") }

// openJournal returns no journal and an empty state for a suspended agent.
func (a *Agent) openJournal() (*checkpoint.Journal, *checkpoint.State, error) {
	if a.cfg.Suspended {
		return nil, checkpoint.NewState(0), nil
	}
	volumes, _ := fs.Glob(os.DirFS(a.cfg.Dir), "volumes/roles/*/*") // the pattern is valid
	return checkpoint.Open(checkpoint.Config{
		Dir: a.journalDir(), MaxCompleted: a.cfg.MaxCompletedTasks, Wrap: a.cfg.WrapJournal,
		Changed: func() { a.loop.Post(a.updateDiskHealth) }, HasVolumes: len(volumes) > 0, ProbeDisk: a.cfg.ProbeDisk,
	}, a.log)
}

// rejectCalls stops the loop of a suspended agent, so that calls fail with ErrStopped.
func (a *Agent) rejectCalls() {
	stopped, stop := context.WithCancel(a.ctx)
	stop()
	a.loop.Run(stopped)
}

// RebuildJournal replaces the damaged journal of a suspended agent, and returns the number of volumes in the new one.
// It first destroys all containers, so that none shares a volume with the task that replaces it.
func (a *Agent) RebuildJournal(ctx context.Context) (volumes int, err error) {
	ids, err := a.driver.List()
	if err != nil {
		return 0, fmt.Errorf("list containers: %w", err)
	}
	for _, id := range slices.Backward(ids) { // nested containers precede their parents
		if err := a.driver.Destroy(ctx, id); err != nil {
			return 0, fmt.Errorf("stop container %s: %w", id, err)
		}
	}
	rebuilt, err := checkpoint.Rebuild(a.journalDir())
	if err != nil {
		return 0, fmt.Errorf("rebuild the journal: %w", err)
	}
	for _, r := range rebuilt.Converted {
		if r.GetDisk().GetPersistence() != nil {
			volumes++
		}
	}
	return volumes, nil
}
