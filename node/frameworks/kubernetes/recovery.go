package kubernetes

import (
	"fmt"

	"muster/node/frameworks/runner/driver"
	"muster/offers/registry"
)

// HoldDeletions returns the writes that keep a Scheduler from deleting volumes because of a recovered store, and the
// volumes that were being deleted. Any volume may hold data by now. Kubernetes can still release a volume, because its
// own state is current.
func HoldDeletions(store string, entries map[string][]byte) (writes []*registry.Entry, held []string) {
	// An unreadable store needs no change, because no Scheduler starts with it.
	volumes, _ := load[volume](entries, volumeKey)
	d := driver.New("", store, [32]byte{})
	for _, v := range sorted(volumes) {
		if v.Deleting {
			held = append(held, v.Name)
		}
		v.Created, v.Published, v.Deleting = true, true, false
		if v.Replaced != nil { // an administrator may have changed the policy since
			v.Replaced.ReclaimPolicy = "Retain"
		}
		d.Write(volumeKey+v.Name, v)
	}
	writes, _ = d.TakeOutput()
	return writes, held
}

// ResumeDeletion deletes a volume that HoldDeletions has returned, unless Kubernetes uses it again.
func (s *Scheduler) ResumeDeletion(name string) error {
	switch v, o := s.volumes[name], s.volumeObjects[name]; {
	case v == nil || s.cluster.Deleting:
	case !s.synced():
		return fmt.Errorf("cannot check whether volume %s is in use: wait for the API server", name)
	case o != nil && !released(o):
		return fmt.Errorf("volume %s has a PersistentVolume again: delete that with kubectl", name)
	default:
		s.setFlag(v, &v.Deleting)
	}
	return nil
}
