package object

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
)

// Meta is the metadata of an object.
type Meta struct {
	Namespace         string            `json:"namespace"`
	Name              string            `json:"name"`
	UID               string            `json:"uid"`
	DeletionTimestamp string            `json:"deletionTimestamp"`
	Labels            map[string]string `json:"labels"`
	Annotations       Annotations       `json:"annotations"`
	OwnerReferences   []Owner           `json:"ownerReferences"`
}

// Annotations holds the annotations that the scheduler reads. Others are dropped, because they can be large.
type Annotations struct {
	Draining      string `json:"muster/draining"`  // why the scheduler has cordoned a node
	Ephemeral     string `json:"muster/ephemeral"` // "true" accepts that a host path is not durable
	SelectedNode  string `json:"volume.kubernetes.io/selected-node"`
	Provisioner   string `json:"volume.kubernetes.io/storage-provisioner"`
	ProvisionedBy string `json:"pv.kubernetes.io/provisioned-by"`

	Mirror *string `json:"kubernetes.io/config.mirror"` // set on a pod that a node has created
}

// Owner refers to the owner of an object.
type Owner struct {
	Kind string `json:"kind"`
}

// Ref identifies one incarnation of a namespaced object.
type Ref struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	UID       string `json:"uid"`
}

func (r Ref) String() string { return r.Namespace + "/" + r.Name }

// Ref returns a reference to the object.
func (m *Meta) Ref() Ref { return Ref{m.Namespace, m.Name, m.UID} }

// Terminating reports whether the object's deletion has been requested.
func (m *Meta) Terminating() bool { return m.DeletionTimestamp != "" }

// Changes is a batch of changes to the objects of one kind.
type Changes[T any] struct {
	Complete bool // Events lists all objects that exist
	Events   []Event[T]
}

// Event is the new state of an object, or its last state if it was deleted.
type Event[T any] struct {
	Object  *T
	Deleted bool
}

// Condition is an entry of status.conditions.
type Condition struct {
	Type    string `json:"type"`
	Status  string `json:"status"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// FindCondition returns the condition of the given type, or the zero value.
func FindCondition(conditions []Condition, conditionType string) Condition {
	if i := slices.IndexFunc(conditions, func(c Condition) bool { return c.Type == conditionType }); i >= 0 {
		return conditions[i]
	}
	return Condition{}
}

// Node is a core/v1 Node.
type Node struct {
	Meta `json:"metadata"`
	Spec struct {
		Taints        []Taint `json:"taints"`
		Unschedulable bool    `json:"unschedulable"`
	} `json:"spec"`
	Status struct {
		Allocatable ResourceList `json:"allocatable"`
		Conditions  []Condition  `json:"conditions"`
	} `json:"status"`

	Version        string   `json:"-"` // metadata.resourceVersion
	AnnotationKeys []string `json:"-"`
}

// UnmarshalJSON also decodes the metadata that other kinds of object do not need.
func (n *Node) UnmarshalJSON(data []byte) error {
	type plain Node
	var extra struct {
		Metadata struct {
			ResourceVersion string
			Annotations     map[string]string
		}
	}
	err := cmp.Or(json.Unmarshal(data, (*plain)(n)), json.Unmarshal(data, &extra))
	n.Version, n.AnnotationKeys = extra.Metadata.ResourceVersion, slices.Sorted(maps.Keys(extra.Metadata.Annotations))
	return err
}

// Taint keeps pods off a node. Kubernetes also taints nodes that are cordoned or not ready.
type Taint struct {
	Key       string `json:"key"`
	Value     string `json:"value,omitempty"`
	Effect    string `json:"effect"`
	TimeAdded string `json:"timeAdded,omitempty"`
}

// Ready reports whether the node's kubelet can run pods.
func (n *Node) Ready() bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c Condition) bool {
		return c.Type == "Ready" && c.Status == "True"
	})
}

// Claim is a core/v1 PersistentVolumeClaim.
type Claim struct {
	Meta `json:"metadata"`
	Spec struct {
		AccessModes      []string  `json:"accessModes"`
		Resources        Resources `json:"resources"`
		StorageClassName string    `json:"storageClassName"`
		VolumeMode       string    `json:"volumeMode"`
		VolumeName       string    `json:"volumeName"` // empty until the claim is bound
		Selector         *struct{} `json:"selector"`
		DataSourceRef    *struct{} `json:"dataSourceRef"`
	} `json:"spec"`
}

// Volume is a core/v1 PersistentVolume.
type Volume struct {
	Meta `json:"metadata"`
	Spec struct {
		AccessModes      []string `json:"accessModes"`
		StorageClassName string   `json:"storageClassName"`

		ReclaimPolicy string    `json:"persistentVolumeReclaimPolicy"`
		ClaimRef      Ref       `json:"claimRef"`
		HostPath      Directory `json:"hostPath"`
		Local         Directory `json:"local"`
		NodeAffinity  struct {
			Required struct {
				Terms []SelectorTerm `json:"nodeSelectorTerms"`
			} `json:"required"`
		} `json:"nodeAffinity"`
	} `json:"spec"`
	Status struct {
		Phase string `json:"phase"`
	} `json:"status"`

	AllAnnotations map[string]string `json:"-"`
}

// UnmarshalJSON also decodes all annotations, which must survive when the object is replaced.
func (v *Volume) UnmarshalJSON(data []byte) error {
	type plain Volume
	var extra struct {
		Metadata struct{ Annotations map[string]string }
	}
	if err := json.Unmarshal(data, &extra); err != nil {
		return err
	}
	v.AllAnnotations = extra.Metadata.Annotations
	return json.Unmarshal(data, (*plain)(v))
}

// Directory is the source of a hostPath or local volume.
type Directory struct {
	Path string `json:"path"`
}

// Path returns the volume's directory on its node, or "" if it has another kind of source.
func (v *Volume) Path() string { return cmp.Or(v.Spec.HostPath.Path, v.Spec.Local.Path) }

// Node returns the name of the node that the volume is restricted to, or "".
func (v *Volume) Node() string {
	for _, term := range v.Spec.NodeAffinity.Required.Terms {
		for _, r := range term.Labels {
			if r.Key == "kubernetes.io/hostname" && r.Operator == "In" && len(r.Values) == 1 {
				return r.Values[0]
			}
		}
	}
	return ""
}
