package transfer

import (
	"context"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// passRequest asks the job of a standby copy for an immediate pass.
type passRequest struct {
	err  error  // the result of the pass
	done Signal // closed when err is set
}

// updatedStandby runs a pass of an instance's standby copy, and returns the copy. If there is none, or the pass fails,
// it returns false. The copy's status reports that failure.
func (w *Worker) updatedStandby(ctx context.Context, instance string) (_ placement.Reservation, ok bool) {
	standby, j := w.completeStandby(instance)
	if j == nil {
		return standby, false
	}

	request := &passRequest{done: newSignal()}
	w.mu.Lock()
	j.passRequests = append(j.passRequests, request)
	w.mu.Unlock()
	j.passWanted.notify()

	received, err := w.cfg.Runtime.Wait(ctx, Forever, request.done, j.done)
	w.mu.Lock()
	defer w.mu.Unlock()
	j.passRequests = slices.DeleteFunc(j.passRequests, func(r *passRequest) bool { return r == request })
	return standby, err == nil && received == request.done && request.err == nil
}

// completeStandby returns a standby copy of an instance that has had its first pass, and its job. The job is nil if
// there is no such copy.
func (w *Worker) completeStandby(instance string) (standby placement.Reservation, found *job) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.passes {
		if p.Source.Instance != instance {
			continue
		}
		// The passes are in no particular order, so the ID decides between two copies.
		j := w.jobs[p.Copy.Instance]
		if j != nil && j.copyComplete.Load() && (found == nil || p.Copy.Instance < standby.Instance) {
			standby, found = p.Copy, j
		}
	}
	return standby, found
}

// awaitNextPass waits until a pass is requested or due. The request is nil for a scheduled pass. It returns false if
// the job must exit.
func (w *Worker) awaitNextPass(ctx context.Context, j *job, wait time.Duration) (_ *passRequest, ok bool) {
	due := w.now().Add(wait)
	for ctx.Err() == nil && !j.adopted.poll() {
		if request := w.takePassRequest(j); request != nil {
			return request, true
		}
		received, err := w.cfg.Runtime.Wait(ctx, due.Sub(w.now()), j.adopted, j.passWanted)
		if err == nil && received == nil {
			return nil, true
		}
	}
	return nil, false
}

func (w *Worker) takePassRequest(j *job) *passRequest {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(j.passRequests) == 0 {
		return nil
	}
	first := j.passRequests[0]
	j.passRequests = slices.Delete(j.passRequests, 0, 1)
	return first
}
