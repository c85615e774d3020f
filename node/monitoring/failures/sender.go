package failures

import (
	"context"
	"net/http"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/agent/state"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
)

const (
	maxQueued     = 32
	maxAttempts   = 6
	retryInterval = 10 * time.Second
)

type failure struct {
	task    *state.Task
	message string
	time    time.Time
}

// Observe queues a terminated task if it has failed or was killed as unhealthy. It never blocks: a full queue loses its
// oldest entry.
func (f *Feature) Observe(t *state.Task, s *mesos.TaskStatus) {
	unhealthy := s.GetState() == mesos.TaskState_TASK_KILLED && s.Healthy != nil && !s.GetHealthy()
	for s.GetState() == mesos.TaskState_TASK_FAILED || unhealthy {
		select {
		case f.queue <- failure{t, s.GetMessage(), time.Now()}:
			return
		default:
		}
		select {
		case <-f.queue:
		default:
		}
	}
}

// Run sends the queued failures until ctx is canceled.
func (f *Feature) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case next := <-f.queue:
			if err := f.send(ctx, next); err != nil {
				f.cfg.Log.Warn("failed to store the output of a failed task in the cluster",
					"task_id", next.task.Task.GetTaskId().GetValue(), "err", err)
			}
		}
	}
}

// send reports a failure, unless the task wrote nothing. It waits for as long as there is no leader.
func (f *Feature) send(ctx context.Context, failed failure) error {
	out := report{TaskFailure: apitypes.TaskFailure{
		Framework: failed.task.Framework.GetId().GetValue(), Task: failed.task.Task.GetTaskId().GetValue(),
		Message: shorten.Text(failed.message, maxMessage),
	}}
	for stream, to := range map[string]*[]byte{"stdout": &out.Stdout, "stderr": &out.Stderr} {
		var err error
		if *to, err = f.cfg.ReadTail(failed.task, stream, maxOutput); err != nil { // as for a task that never started
			f.cfg.Log.Debug("failed to read the output of a failed task", "task_id", out.Task, "err", err)
		}
	}
	if len(out.Stdout)+len(out.Stderr) == 0 {
		return nil
	}
	for attempts := 0; ; {
		if out.Age = time.Since(failed.time); f.cfg.HasLeader() {
			_, err := feature.Call[struct{}](ctx, f.cfg.Client, feature.Request{Method: http.MethodPost, Path: reportPath}, out)
			if attempts++; err == nil || attempts == maxAttempts || feature.Status(err) == statusOverQuota {
				return err
			}
		}
		if !backoff.Sleep(ctx, backoff.Jitter(retryInterval)) {
			return nil
		}
	}
}
