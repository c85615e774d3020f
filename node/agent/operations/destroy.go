package operations

import (
	"errors"
	"syscall"
	"time"

	"muster/node/agent/checkpoint"
	"muster/node/agent/volume"
	"muster/offers/mesos"
)

// beginDestroy starts a DESTROY operation. It verifies the volumes and checkpoints the operation before it deletes
// anything, so that the next daemon can resume after a crash. If a volume fails verification, the operation fails and
// the volume is kept. The operation does not wait for the volume's disk to come back, because that would block all
// later operations.
func (q *Queue) beginDestroy(o *operation) {
	volumes := o.msg.GetInfo().GetDestroy().GetVolumes()
	destroy := func() {
		q.onVolumes(o, volumes, q.Volumes.Destroy, func(err error) { q.destroyed(o, err) })
	}
	if o.applied {
		destroy()
		return
	}
	checkpointed := func(err error) {
		if err != nil {
			q.fail(o, err)
			return
		}
		o.applied = true
		q.deliver(o)
		destroy()
	}
	q.onVolumes(o, volumes, q.Volumes.CheckDestroy, func(err error) {
		if err == nil {
			err = q.Volumes.CheckGenerations(volumes)
		}
		if err != nil {
			q.fail(o, err)
			return
		}
		q.checkpointDestroy(q.resourcesRecord(o, o.msg), func(err error) { q.Loop.Post(func() { checkpointed(err) }) })
	})
}

// checkpointDestroy is like Journal.TryAppend, but uses the journal's reserve on a full disk, which the operation will
// free.
func (q *Queue) checkpointDestroy(r *checkpoint.Record, done func(error)) {
	q.Journal.TryAppend(func(err error) {
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			q.Loop.Post(func() { q.Journal.Append(done, r) })
		} else {
			done(err)
		}
	}, r)
}

// forgetVolumes drops the records of volumes that were destroyed or could not be created.
func (q *Queue) forgetVolumes(volumes []*mesos.Resource) {
	for _, r := range volumes {
		q.Volumes.DropRecord(volume.FromResource(q.WorkDir, r))
	}
}

// destroyed handles the result of deleting the volumes of a DESTROY operation. A failed deletion is retried, because
// the operation is already checkpointed and nothing else would remove the remaining data.
func (q *Queue) destroyed(o *operation, err error) {
	if err == nil {
		q.finish(o)
		return
	}
	q.Log.Error("failed to remove volume, will retry", "operation_id", o.msg.GetInfo().GetId().GetValue(), "err", err)
	q.Loop.After(10*time.Second, func() {
		o.begun = false
		q.StartNext()
	})
}
