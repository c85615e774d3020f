package kubernetes

import (
	"maps"
	"reflect"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

// VolumeSettings holds the fields of a PersistentVolume that do not follow from the volume's record.
type VolumeSettings struct {
	StorageClass  string            `json:"storageClass"`
	AccessModes   []string          `json:"accessModes,omitempty"`
	ReclaimPolicy string            `json:"reclaimPolicy,omitempty"` // "" stands for that of the StorageClass
	Labels        map[string]string `json:"labels,omitempty"`
	Annotations   map[string]string `json:"annotations,omitempty"` // without ReclaimPolicy, nil stands for the class's
}

// publishVolume gives a mounted volume a PersistentVolume on its node. The affinity of an existing one is immutable, so
// that is deleted first. Kubernetes binds the claim to its successor, which has the same name. If the claim has been
// deleted in between, Kubernetes releases the successor. o and c may be nil.
func (s *Scheduler) publishVolume(v *volume, o *object.Volume, c *object.Claim) {
	switch {
	case c == nil && v.Replaced == nil:
		return
	case o == nil:
		if s.attempt("create volume", v.Name) {
			s.emit(CreateVolume{Name: v.Name, Node: v.Node, Claim: v.Claim, Size: v.Size, Settings: v.nextSettings(c)})
		}
	case v.hasMovedFrom(o) || (v.Replaced != nil && o.Terminating()):
		if settings := settingsOfObject(o); !reflect.DeepEqual(v.Replaced, settings) {
			v.Replaced = settings
			s.storeVolume(v)
		}
		if s.attempt("replace volume", o.UID) {
			s.emit(DeleteVolume{Name: o.Name, UID: o.UID, Force: true})
		}
	case v.Replaced != nil:
		v.Replaced = nil
		s.storeVolume(v)
	}
}

// hasMovedFrom reports whether a volume's PersistentVolume, which may be nil, names another node.
func (v *volume) hasMovedFrom(o *object.Volume) bool {
	return v.Copy != "" && o != nil && o.Node() != "" && o.Node() != v.Node && v.describedBy(o)
}

// settingsOfObject omits the annotations with which Kubernetes tracks the binding.
func settingsOfObject(o *object.Volume) *VolumeSettings {
	annotations := maps.Clone(o.AllAnnotations)
	maps.DeleteFunc(annotations, func(key, _ string) bool { return strings.HasPrefix(key, "pv.kubernetes.io/") })
	return &VolumeSettings{
		StorageClass: o.Spec.StorageClassName, AccessModes: o.Spec.AccessModes, ReclaimPolicy: o.Spec.ReclaimPolicy,
		Labels: o.Labels, Annotations: annotations,
	}
}

// nextSettings returns the settings of the PersistentVolume that a volume lacks. c is nil only if that was replaced.
func (v *volume) nextSettings(c *object.Claim) VolumeSettings {
	if v.Replaced != nil {
		return *v.Replaced
	}
	settings := VolumeSettings{StorageClass: c.Spec.StorageClassName, AccessModes: c.Spec.AccessModes}
	if v.Protection != (protection{}) { // the object was deleted, or etcd was restored
		settings.Annotations = map[string]string{
			StandbyAnnotation: v.Protection.Standby, BackupAnnotation: v.Protection.Backup,
		}
		maps.DeleteFunc(settings.Annotations, func(_, value string) bool { return value == "" })
	}
	return settings
}
