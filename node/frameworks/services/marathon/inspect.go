package marathon

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
)

// measureTimeout limits how long an update waits for nodes to measure the volumes that it shrinks.
const measureTimeout = 25 * time.Second

// inspection supplies an update with the state of the nodes, which the scheduler's goroutine cannot fetch itself.
type inspection struct {
	nodes   *services.VolumeNodes
	measure []storage.VolumeSet
}

var errNeedsInspection = errors.New("the nodes must be inspected first")

// apply sets u.Nodes. It returns errNeedsInspection if the update needs them and they have not been fetched.
func (in *inspection) apply(s *services.Scheduler, u *services.Update) error {
	if u.Nodes = in.nodes; in.nodes != nil {
		return nil
	}
	var needed bool
	if in.measure, needed = s.VolumesToMeasure(*u); needed {
		return errNeedsInspection
	}
	return nil
}

// doInspecting is like do, but repeats f after an inspection if f asks for one.
func (a *API) doInspecting(r *http.Request, in *inspection, f func(*services.Scheduler, time.Time) error) error {
	if err := a.do(r, f); !errors.Is(err, errNeedsInspection) {
		return err
	}
	in.nodes = &services.VolumeNodes{Usage: map[string]int64{}, Errors: map[string]string{}}
	ctx, cancel := context.WithTimeout(r.Context(), measureTimeout)
	defer cancel()
	var mu sync.Mutex
	var measuring errgroup.Group
	measuring.SetLimit(16)
	for _, set := range in.measure {
		if a.info.Volumes == nil {
			break
		}
		measuring.Go(func() error {
			usage, err := a.info.Volumes.Measure(ctx, set.Reservation)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				in.nodes.Errors[set.Instance] = err.Error()
				return nil
			}
			for n, bytes := range usage {
				in.nodes.Usage[set.Volumes[n].ID] = bytes
			}
			return nil
		})
	}
	_ = measuring.Wait() // errors are recorded for each instance
	in.nodes.Machines = a.currentMachines(r)
	return a.do(r, f)
}
