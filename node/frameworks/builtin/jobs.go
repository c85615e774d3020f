package builtin

import (
	"context"
	"log/slog"

	"muster/node/frameworks/jobs"
)

// JobDeltasLabel is a label of every node. A leader of 0.7.0 stores the changes of large runs as deltas only while all
// members of the quorum have it.
const JobDeltasLabel = "job-deltas"

// jobEventReporter returns a function that logs and counts the events of the job scheduler.
func (b *Schedulers) jobEventReporter() func([]jobs.Event) {
	succeeded, failed := b.cfg.Metrics.Counter("jobs/runs_succeeded"), b.cfg.Metrics.Counter("jobs/runs_failed")
	skipped := b.cfg.Metrics.Counter("jobs/runs_skipped")
	return func(events []jobs.Event) {
		for _, e := range events {
			b.recordJobEvent(e)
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
