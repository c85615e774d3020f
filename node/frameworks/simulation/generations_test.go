package simulation

import (
	"fmt"
	"maps"
	"slices"

	"muster/offers/extension/generation"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Simulated agents apply the rules of package generation.

func (w *world) newVolume(r *mesos.Resource) *volume {
	return &volume{
		id: volumeID(r), instance: reservedFor(r), role: r.LastReservation().GetRole(),
		lineage: w.newLineage(),
	}
}

func (w *world) newLineage() string { return fmt.Sprintf("f%09x000000", w.nextSerial()) }

// outdated reports whether an agent rejects a command that expects the given generation.
func (w *world) outdated(v *volume, expected uint64) bool {
	return v != nil && generation.Check(v.id, v.generation, expected) != nil
}

// useVolumes reports whether a process may start on its volumes, and raises their generation.
func (p *process) useVolumes() bool {
	expected := must(generation.OfTask(p.tasks[0].info))
	for _, id := range volumeIDs(p.mounts) {
		if v := p.node.volumes[id]; p.node.w.outdated(v, expected) {
			return false
		} else if v != nil {
			v.generation = max(v.generation, expected, generation.First)
		}
	}
	return true
}

func (n *node) rejectsDestroy(volumes []*mesos.Resource) bool {
	return slices.ContainsFunc(volumes, func(r *mesos.Resource) bool {
		return n.w.outdated(n.volumes[volumeID(r)], must(generation.OfDestroyed(r)))
	})
}

func (n *node) volumeHistories() (out []*protocol.VolumeHistory) {
	for _, id := range slices.Sorted(maps.Keys(n.volumes)) {
		v := *n.volumes[id]
		out = append(out, &protocol.VolumeHistory{
			Name: new(v.role + "/" + id), Lineage: &v.lineage, Generation: &v.generation,
		})
	}
	return out
}
