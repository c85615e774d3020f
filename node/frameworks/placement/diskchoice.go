package placement

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// volume is a persistent volume as a definition declares it.
type volume struct {
	path string // mount path in the sandbox
	definition.Persistent
}

// persistent returns a definition's persistent volumes, sorted by path.
func persistent(a *definition.App) (out []volume) {
	if a.Pod != nil {
		for _, v := range a.Pod.Volumes {
			if v.Persistent != nil {
				out = append(out, volume{podVolume(v.Name), *v.Persistent})
			}
		}
	}
	if a.Container != nil {
		for _, v := range a.Container.Volumes {
			if v.Persistent != nil {
				out = append(out, volume{v.ContainerPath, *v.Persistent})
			}
		}
	}
	slices.SortFunc(out, func(a, b volume) int { return cmp.Compare(a.path, b.path) })
	return out
}

// DeclaredVolumes returns a definition's persistent volumes by their path in the sandbox.
func DeclaredVolumes(a *definition.App) map[string]definition.Persistent {
	out := map[string]definition.Persistent{}
	for _, v := range persistent(a) {
		out[v.path] = v.Persistent
	}
	return out
}

// root reports whether the volume is on the disk that holds the sandboxes.
func (v volume) root() bool { return v.Type == "" || v.Type == "root" }

// disks chooses a disk for each persistent volume, and returns the offered disk resources that the volumes use. If a
// volume has no suitable disk, disks returns a description of what is missing.
func disks(free resource.Set, a *definition.App) (chosen []*mesos.Resource, used resource.Set, short string) {
	for _, v := range persistent(a) {
		var r *mesos.Resource
		var part resource.Set
		if v.root() {
			part, short = take(free, a, "disk", milli(v.Size))
			r = &mesos.Resource{Name: proto.String("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v.Size}}
		} else if r = v.disk(free, a); r != nil {
			part = resource.Of(r)
		} else {
			short = fmt.Sprintf("disk: no free disk of type %s has %g MiB", v.Type, v.Size)
		}
		if short != "" {
			return nil, resource.Set{}, short
		}
		chosen, used, free = append(chosen, r), used.Add(part), free.Sub(part)
	}
	return chosen, used, ""
}

// disk chooses one of the agent's additional disks: a whole MOUNT disk, or the required part of a PATH disk.
func (v volume) disk(free resource.Set, a *definition.App) *mesos.Resource {
	var compiled Patterns
	for _, part := range usable(free, a) {
		for _, r := range part.Named("disk").Proto() {
			source, size := r.GetDisk().GetSource(), r.GetScalar().GetValue()
			mount := v.Type == "mount" && source.GetType() == mesos.Resource_DiskInfo_Source_MOUNT && (v.MaxSize == 0 || size <= v.MaxSize)
			path := v.Type == "path" && source.GetType() == mesos.Resource_DiskInfo_Source_PATH
			if source == nil || r.GetDisk().GetPersistence() != nil || size < v.Size || !mount && !path ||
				!v.allows(source, &compiled) {
				continue
			}
			if path {
				r.Scalar = &mesos.Value_Scalar{Value: &v.Size}
			}
			return r
		}
	}
	return nil
}

// allows reports whether the disk's path satisfies the volume's constraints.
func (v volume) allows(source *mesos.Resource_DiskInfo_Source, compiled *Patterns) bool {
	root := cmp.Or(source.GetMount().GetRoot(), source.GetPath().GetRoot())
	return !slices.ContainsFunc(v.Constraints, func(c definition.Constraint) bool { return compiled.mismatch(c, root) != "" })
}
