package operations

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/agent/inventory"
	"muster/node/agent/trash"
	"muster/node/agent/volume"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// ErrBusy means that an undelete must be repeated after the pending operations have finished.
var ErrBusy = errors.New("the node is creating or destroying volumes: try again")

// Undelete brings the volume r back from the trash, with its reservation. waiting holds the claims of the tasks that
// have not started yet. done is called on the event loop.
//
// The leader does not know this operation, so it has no message. The agent must register again afterwards.
func (q *Queue) Undelete(r *mesos.Resource, from trash.Entry, waiting []*inventory.Claim, done func(error)) {
	v := volume.FromResource(q.WorkDir, r)
	c, err := q.planUndelete(v, waiting)
	for smaller, ok := q.halve(v); err != nil && ok; smaller, ok = q.halve(smaller) {
		if fitting, failure := q.planUndelete(smaller, waiting); failure == nil {
			v, c, err = smaller, fitting, nil
		}
	}
	if err != nil {
		done(err)
		return
	}
	o := &operation{conversions: []resource.Conversion{c}, volumes: map[string]bool{v.Key: true}, begun: true}
	q.waiting, q.Inventory.Total = []*operation{o}, q.withApplied(o)
	record := q.resourcesRecord(o, nil)
	q.Disks.Do("", func() {
		committed := false
		err := q.Volumes.Undelete(v, from, func() error {
			written := make(chan error, 1)
			q.Journal.TryAppend(func(err error) { written <- err }, record)
			err := <-written
			committed = err == nil
			return err
		})
		q.Loop.Post(func() {
			if committed {
				q.Inventory.Checkpointed = q.withApplied(o)
			}
			q.dropOldest("a volume was undeleted: ")
			done(err)
		})
	})
}

// halve returns a service's volume with half of its reservation. The scheduler grows it before its next task starts.
func (q *Queue) halve(v volume.Volume) (_ volume.Volume, ok bool) {
	r := proto.CloneOf(v.Resource)
	r.Scalar = &mesos.Value_Scalar{Value: new(math.Floor(r.GetScalar().GetValue() / 2))}
	ofService := v.BuiltIn() && strings.Contains(v.ID(), "#") // unlike the IDs of Kubernetes volumes
	return volume.FromResource(q.WorkDir, r), ofService && !v.WholeDisk && r.GetScalar().GetValue() >= 1
}

// planUndelete chooses the disk space for a volume: its old reservation if that still exists, or else unreserved space.
func (q *Queue) planUndelete(v volume.Volume, waiting []*inventory.Claim) (none resource.Conversion, _ error) {
	if len(q.waiting) > 0 {
		return none, ErrBusy
	}
	for _, r := range q.Inventory.Total.PersistentVolumes().Proto() {
		if other := volume.FromResource(q.WorkDir, r); other.Key == v.Key || other.Dir == v.Dir {
			return none, fmt.Errorf("%w: the node has the volume %s: stop its tasks and wipe it first",
				trash.ErrOccupied, other.ID())
		}
	}
	restored, free := resource.Of(v.Resource), q.Inventory.Unclaimed(waiting)
	for _, disk := range []resource.Set{restored.StripVolumes(), restored.Original()} {
		if free.Contains(disk) {
			return resource.Conversion{Consumed: disk, Converted: restored}, nil
		}
	}
	return none, fmt.Errorf("the volume needs %v, which is reserved or in use: delete another volume or stop a task "+
		"on this node first", restored.Original())
}
