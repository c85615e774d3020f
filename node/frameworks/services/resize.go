package services

import (
	"cmp"
	"maps"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/extension/pool"
)

// VolumeNodes describes the nodes that have volumes. An instance cannot leave its node, so an update must fit there.
type VolumeNodes struct {
	Machines []placement.Machine
	Usage    map[string]int64  // bytes of data by volume ID, for the sets that VolumesToMeasure has listed
	Errors   map[string]string // why a set could not be measured, by instance ID
}

// VolumesToMeasure reports whether an update changes a service that has volumes, and so should come with Update.Nodes.
// It also returns the volumes that must be measured because they would shrink.
func (s *Scheduler) VolumesToMeasure(u Update) (measure []storage.VolumeSet, needed bool) {
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		sv, next := s.services[id], u.Services[id]
		if sv == nil || next == nil || !next.IsResident() {
			continue
		}
		for _, i := range sv.sortedInstances() {
			needed = needed || i.Resident()
			if len(sv.shrinks(i, next)) > 0 {
				measure = append(measure, sv.volume.Describe(i))
			}
		}
	}
	return measure, needed
}

// shrinks returns the volumes of an instance that a requested definition makes smaller. A rollback, which is a request
// with a version, shrinks nothing. It must always be possible, even if the data has grown.
func (sv *Service) shrinks(i *Instance, requested *definition.App) (out []placement.Volume) {
	before := cmp.Or(sv.App, sv.Active)
	if before == nil || requested.Version != "" {
		return nil
	}
	had, wants := placement.DeclaredVolumes(before), placement.DeclaredVolumes(requested)
	for _, v := range i.Volumes {
		old := had[v.Path].Size
		if want, ok := wants[v.Path]; ok && want.Size != old && want.Size < max(v.Size, old) {
			out = append(out, v)
		}
	}
	return out
}

// checkResize rejects an update that the instances cannot follow on the nodes that have their volumes. c holds the
// completed definitions.
func (s *Scheduler) checkResize(c Change, u Update) error {
	for _, id := range slices.Sorted(maps.Keys(u.Services)) {
		sv, next := s.services[id], c[id]
		if sv == nil || next == nil || !next.IsResident() || next == sv.App {
			continue
		}
		if err := sv.checkShrink(u.Services[id], u.Nodes); err != nil {
			return err
		}
		if u.Nodes == nil || sv.App == nil {
			continue
		}
		machines := map[string]placement.Machine{}
		for _, m := range u.Nodes.Machines {
			machines[m.Node().Agent] = m
		}
		// An unreachable node cannot be checked, but its instance cannot be stopped either.
		staying := slices.DeleteFunc(sv.sortedInstances(), func(i *Instance) bool {
			_, known := machines[i.Agent]
			return !known || !i.Resident() || i.Index >= next.Instances && (i.Spare || next.Instances < sv.App.Instances)
		})
		if err := sv.checkNewConstraints(next, staying, machines); err != nil {
			return err
		}
		if !sameConfig(next, sv.App) {
			if err := cmp.Or(sv.checkPools(next, staying, machines), sv.checkCapacity(next, staying, machines)); err != nil {
				return err
			}
		}
	}
	return nil
}

func volumesField(a *definition.App) string {
	if a.Pod != nil {
		return "/volumes"
	}
	return "/container/volumes"
}

func (sv *Service) checkShrink(requested *definition.App, nodes *VolumeNodes) error {
	for _, i := range sv.sortedInstances() {
		for _, v := range sv.shrinks(i, requested) {
			size, field := placement.DeclaredVolumes(requested)[v.Path].Size, volumesField(requested)
			if nodes == nil {
				if sv.hadVolumeSize(v.Path, size) {
					continue // accept the definition, but leave the volume as it is
				}
				return invalid(field, "the persistent volume %s cannot shrink from %g to %g MiB", v.Path, v.Size, size)
			}
			switch used, measured := nodes.Usage[v.ID]; {
			case !measured:
				return invalid(field, "the persistent volume %s of %s cannot shrink to %g MiB, because instance %d "+
					"could not be measured on %s: %s", v.Path, sv.id, size, i.Index, i.Host, cmp.Or(nodes.Errors[i.ID()], "try again"))
			case float64(used) > size*(1<<20):
				return invalid(field, "the persistent volume %s of %s cannot shrink to %g MiB: instance %d has %d MiB of data",
					v.Path, sv.id, size, i.Index, (used+1<<20-1)>>20)
			}
		}
	}
	return nil
}

// checkNewConstraints rejects a new constraint that a node with volumes violates. GROUP_BY is only a preference.
func (sv *Service) checkNewConstraints(
	next *definition.App, staying []*Instance, machines map[string]placement.Machine,
) error {
	added := slices.DeleteFunc(slices.Clone(next.Constraints), func(c definition.Constraint) bool {
		return c[1] == "GROUP_BY" ||
			slices.ContainsFunc(sv.App.Constraints, func(old definition.Constraint) bool { return slices.Equal(old, c) })
	})
	r := &placement.Request{App: &definition.App{Constraints: added, Pools: []string{pool.All}}}
	for _, i := range staying {
		m := machines[i.Agent]
		if why := m.UnmetConstraint(r); why != "" {
			return invalid("/constraints", "instance %d of %s has its volume on %s, which the new constraints exclude (%s): "+
				"move it first, with `muster service move %[2]s --index %[1]d --to NODE`", i.Index, sv.id, i.Host, why)
		}
		node := m.Node()
		r.Add(i.Agent, node.ConstraintValues(added))
	}
	return nil
}

func (sv *Service) checkCapacity(next *definition.App, staying []*Instance, machines map[string]placement.Machine) error {
	onAgent := map[string][]string{}
	for _, i := range staying {
		onAgent[i.Agent] = append(onAgent[i.Agent], i.ID())
		field, why := machines[i.Agent].Shortage(next, onAgent[i.Agent])
		switch {
		case why == "":
			continue
		case field == "volumes":
			field = volumesField(next)
		case field == "ports" || next.Pod != nil:
			field = "/"
		default:
			field = "/" + field
		}
		return invalid(field, "instance %d of %s has its volume on %s, where the change does not fit (%s): free resources "+
			"there, or run `muster service move %[2]s --index %[1]d --to NODE` first", i.Index, sv.id, i.Host, why)
	}
	return nil
}

// recordShrinks lets the volumes that checkResize has measured shrink when their instances restart. Any other change
// of a volume's size withdraws that permission.
func (s *Scheduler) recordShrinks(u Update) {
	for id, requested := range u.Services {
		sv := s.services[id]
		if sv == nil || sv.App == nil || requested == nil || !requested.IsResident() {
			continue
		}
		declared := placement.DeclaredVolumes(requested)
		for _, i := range sv.Instances {
			allowed := map[string]float64{}
			for path, size := range i.Shrink {
				if declared[path].Size == size {
					allowed[path] = size
				}
			}
			for _, v := range sv.shrinks(i, requested) {
				if u.Nodes != nil && declared[v.Path].Type != "mount" {
					allowed[v.Path] = declared[v.Path].Size
				}
			}
			if !maps.Equal(allowed, i.Shrink) {
				i.Shrink = allowed
				s.storeInstance(i)
			}
		}
	}
}

// checkPools rejects an update that would stop an instance whose volumes are outside its pools, because the instance
// could not start again. A global service simply leaves such a node, and keeps the volumes.
func (sv *Service) checkPools(next *definition.App, staying []*Instance, machines map[string]placement.Machine) error {
	for _, i := range staying {
		node := machines[i.Agent].Node()
		if node.PoolMismatch(next) != "" && !next.IsGlobal() {
			return invalid("/pools", "instance %d of %s has its volume on %s, in the pool %s: select that pool too, "+
				"or first run `muster service move %[2]s --index %[1]d --to NODE`", i.Index, sv.id, i.Host, node.Pool())
		}
	}
	return nil
}
