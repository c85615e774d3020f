package builtin

import (
	"context"
	"log/slog"
	"slices"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/p2p/identity"
)

const (
	// JobDeltasLabel is a label that a node publishes to show that it can read job runs that are stored as incremental
	// changes (deltas).
	JobDeltasLabel = "job-deltas"
	// minDeltaTasks is the number of tasks from which a job run is stored as incremental changes. A smaller run takes
	// only a few kilobytes and is stored whole.
	minDeltaTasks = 32
)

func (b *Schedulers) newJobScheduler(
	seed [32]byte, entries map[string][]byte, p placement.Policy,
) (*jobs.Scheduler, error) {
	s, err := jobs.New(seed, entries, p)
	if err == nil {
		s.EnableDeltas(minDeltaTasks, b.quorumReadsJobDeltas)
	}
	return s, err
}

// quorumReadsJobDeltas reports whether all voters and non-voting replicas are known to run a version that can read job
// runs stored as deltas.
func (b *Schedulers) quorumReadsJobDeltas() bool {
	status := b.cfg.Quorum.Status()
	for _, member := range slices.Concat(status.Voters, status.Standbys) {
		if member.ID == status.Node {
			continue
		}
		d, known := b.cfg.Mesh.Directory().Node(identity.PeerID(member.ID))
		if !known || d.Labels[JobDeltasLabel] == "" {
			return false
		}
	}
	return true
}

// jobEventReporter returns a function that logs and counts the events of the job scheduler.
func (b *Schedulers) jobEventReporter() func([]jobs.Event) {
	succeeded, failed := b.cfg.Metrics.Counter("jobs/runs_succeeded"), b.cfg.Metrics.Counter("jobs/runs_failed")
	skipped := b.cfg.Metrics.Counter("jobs/runs_skipped")
	return func(events []jobs.Event) {
		for _, e := range events {
			level := slog.LevelWarn
			var attrs []slog.Attr
			for _, a := range [][2]string{{"job_id", e.Job}, {"run_id", e.Run}, {"reason", e.Reason}} {
				if a[1] != "" {
					attrs = append(attrs, slog.String(a[0], a[1]))
				}
			}
			switch e.Kind {
			case jobs.RunSucceeded:
				succeeded.Inc()
				level = slog.LevelDebug
			case jobs.RunFailed:
				failed.Inc()
				level = slog.LevelInfo
			case jobs.RunReopened:
				level = slog.LevelInfo
			case jobs.RunsSkipped:
				skipped.Add(uint64(e.Count))
				attrs = append(attrs, slog.Int("count", e.Count))
			}
			b.cfg.Log.LogAttrs(context.Background(), level, string(e.Kind), attrs...)
		}
	}
}
