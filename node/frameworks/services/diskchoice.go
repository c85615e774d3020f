package services

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// volume is a persistent one of an App's instances.
type volume struct {
	path string // in their sandboxes
	app.Persistent
}

// persistent are an App's persistent volumes, by their paths.
func persistent(a *app.App) (out []volume) {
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

// root: the volume is on the disk that tasks' sandboxes are on.
func (v volume) root() bool { return v.Type == "" || v.Type == "root" }

// disks chooses what an App's persistent volumes are made of, and says what part of an offer they use up.
func disks(left resource.Set, a *app.App) (chosen []*mesos.Resource, used resource.Set, short string) {
	for _, v := range persistent(a) {
		var r *mesos.Resource
		var part resource.Set
		if v.root() {
			part, short = take(left, a, "disk", milli(v.Size))
			r = &mesos.Resource{Name: proto.String("disk"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v.Size}}
		} else if r = v.disk(left, a); r != nil {
			part = resource.Of(r)
		} else {
			short = fmt.Sprintf("disk: none of the type %s is free that has %g MiB", v.Type, v.Size)
		}
		if short != "" {
			return nil, resource.Set{}, short
		}
		chosen, used, left = append(chosen, r), used.Add(part), left.Sub(part)
	}
	return chosen, used, ""
}

// disk is one of an agent's own disks: of a mounted one all is taken, of a path as much as is asked for.
func (v volume) disk(left resource.Set, a *app.App) *mesos.Resource {
	for _, part := range usable(left, a) {
		for _, r := range part.Named("disk").Proto() {
			source, size := r.GetDisk().GetSource(), r.GetScalar().GetValue()
			mount := v.Type == "mount" && source.GetType() == mesos.Resource_DiskInfo_Source_MOUNT && (v.MaxSize == 0 || size <= v.MaxSize)
			path := v.Type == "path" && source.GetType() == mesos.Resource_DiskInfo_Source_PATH
			if source == nil || r.GetDisk().GetPersistence() != nil || size < v.Size || !mount && !path || !v.allows(source) {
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

// allows: the volume may be below a disk's root.
func (v volume) allows(source *mesos.Resource_DiskInfo_Source) bool {
	root := cmp.Or(source.GetMount().GetRoot(), source.GetPath().GetRoot())
	for _, c := range v.Constraints {
		like, err := regexp.MatchString("^(?:"+c.Value()+")$", root)
		if err != nil || like != (c[1] == "LIKE") {
			return false
		}
	}
	return true
}
