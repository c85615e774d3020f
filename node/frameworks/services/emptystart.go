package services

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
)

const emptyStartKeys = "empty/" // followed by the ID of the instance whose volumes were lost

// maxEmptyStarts limits a service's records. The oldest is evicted.
const maxEmptyStarts = 1024

func (sv *Service) selfReplicating() bool { return sv.App != nil && sv.App.SelfReplicating }

// protectsVolumes reports whether the service waits for lost data even without backups or a declared replacement.
func (sv *Service) protectsVolumes() bool {
	return !sv.policy.ReplaceLostVolumes && !sv.selfReplicating()
}

// emptyStart records lost volumes that their service did not wait for.
type emptyStart struct {
	Instance string    `json:"instance"`
	Index    int       `json:"index"`
	Host     string    `json:"host"`
	Time     time.Time `json:"time"`
	NewHost  string    `json:"newHost,omitempty"` // "" until an instance has started empty
}

func (s *state) loadEmptyStart(value []byte) error {
	var e emptyStart
	if err := json.Unmarshal(value, &e); err != nil {
		return err
	}
	sv := s.services[placement.ServiceOf(e.Instance)]
	if sv == nil {
		return storage.ErrNoService
	}
	setKey(&sv.emptyStarts, e.Instance, e)
	return nil
}

func (sv *Service) storeEmptyStart(e emptyStart) {
	setKey(&sv.emptyStarts, e.Instance, e)
	sv.write(emptyStartKeys+e.Instance, e)
}

func (sv *Service) deleteEmptyStart(instance string) {
	if _, exists := sv.emptyStarts[instance]; exists {
		delete(sv.emptyStarts, instance)
		sv.write(emptyStartKeys+instance, nil)
	}
}

// expectEmptyStart records that the service continues without an instance's volumes.
func (sv *Service) expectEmptyStart(i *Instance) {
	if _, exists := sv.emptyStarts[i.ID()]; exists || sv.selfReplicating() {
		return
	}
	if len(sv.emptyStarts) >= maxEmptyStarts {
		sv.deleteEmptyStart(slices.MinFunc(slices.Sorted(maps.Keys(sv.emptyStarts)), func(a, b string) int {
			return sv.emptyStarts[a].Time.Compare(sv.emptyStarts[b].Time)
		}))
	}
	sv.storeEmptyStart(emptyStart{Instance: i.ID(), Index: i.Index, Host: i.Host, Time: sv.lastSettled})
}

// recordEmptyStart updates the records when an instance with volumes is launched.
func (p placer) recordEmptyStart(i *Instance) {
	p.deleteEmptyStart(i.ID()) // the volumes have returned
	if p.global != nil && p.volume.StatusOf(i).Provisional && p.global.unawaited[i.Host] != nil {
		p.expectEmptyStart(p.global.unawaited[i.Host])
	}
	for id, e := range p.emptyStarts {
		switch replaces := p.global == nil && e.Index == i.Index || p.global != nil && e.Host == i.Host; {
		case !replaces || e.NewHost != "":
		case p.volume.StatusOf(i).Provisional:
			e.Index, e.NewHost, e.Time = i.Index, i.Host, p.now
			p.storeEmptyStart(e)
		default: // a user has restored or attached data
			p.deleteEmptyStart(id)
		}
	}
}

func (s *Scheduler) describeEmptyStarts() (out []recovery.Difference) {
	all := map[string]emptyStart{}
	for _, sv := range s.services {
		maps.Copy(all, sv.emptyStarts)
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		e, sv := all[id], s.services[placement.ServiceOf(id)]
		if e.NewHost == "" {
			continue
		}
		d := recovery.NewDifference(recovery.StartedEmpty, id,
			"instance %d of %s started empty on %s at %s, because its volume on %s was lost",
			e.Index, sv.id, e.NewHost, e.Time.UTC().Format(time.RFC3339), e.Host)
		d.Remedy = fmt.Sprintf("if the old disk returns, run %s; otherwise restore any backup with "+
			"`muster volume restore %s FILE --index %d`, and dismiss this with `muster cluster recovery discard %s`",
			storage.AttachCommand(id, e.Index), sv.id, e.Index, d.ID)
		d.Service, d.Discard, d.OnDiscard = sv.id, "remove this notice", func(time.Time) { sv.deleteEmptyStart(id) }
		out = append(out, d)
	}
	return out
}

// LostVolumes returns the lost volumes in no particular order, except those that Backups reports.
func (s *Scheduler) LostVolumes() (out []storage.LostVolume) {
	for _, sv := range s.services {
		if sv.App == nil {
			continue
		}
		if i := sv.awaitingGroupVolume(); i != nil {
			out = append(out, storage.LostVolume{
				Service: sv.id, Index: i.Index, Cause: "on " + i.Host + ": " + sv.LastFailure.Message,
				GroupVolume: sv.missingGroupVolume(), Host: i.Host,
			})
		}
	}
	return append(out, s.storage.LostVolumes()...)
}
