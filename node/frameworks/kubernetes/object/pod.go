package object

import (
	"cmp"
	"math"
	"regexp"
	"slices"
)

// Pod is a core/v1 Pod.
type Pod struct {
	Meta   `json:"metadata"`
	Spec   PodSpec `json:"spec"`
	Status struct {
		Phase      string      `json:"phase"`
		QOSClass   string      `json:"qosClass"`
		Conditions []Condition `json:"conditions"`

		Allocated      ResourceList      `json:"allocatedResources"` // the pod's total; since Kubernetes 1.36
		InitContainers []ContainerStatus `json:"initContainerStatuses"`
		Containers     []ContainerStatus `json:"containerStatuses"`
	} `json:"status"`
}

// PodSpec is the specification of a pod.
type PodSpec struct {
	NodeName         string            `json:"nodeName"`
	NodeSelector     map[string]string `json:"nodeSelector"`
	Affinity         Affinity          `json:"affinity"`
	SchedulingGates  []struct{}        `json:"schedulingGates"`
	Tolerations      []Toleration      `json:"tolerations"`
	Priority         int32             `json:"priority"`
	PreemptionPolicy string            `json:"preemptionPolicy"`
	GraceSeconds     int64             `json:"terminationGracePeriodSeconds"`
	InitContainers   []Container       `json:"initContainers"`
	Containers       []Container       `json:"containers"`
	Resources        Resources         `json:"resources"`
	Overhead         ResourceList      `json:"overhead"`
	Volumes          []PodVolume       `json:"volumes"`

	EphemeralContainers []Container `json:"ephemeralContainers"` // added by kubectl debug
}

// Toleration lets a pod run on a node with a taint.
type Toleration struct {
	Key      string `json:"key,omitempty"`
	Operator string `json:"operator,omitempty"`
	Value    string `json:"value,omitempty"`
	Effect   string `json:"effect,omitempty"`
	Seconds  *int64 `json:"tolerationSeconds,omitempty"`
}

// UnlimitedNodeTolerations returns the pod's tolerations without the time limits for a node that is down.
func (p *Pod) UnlimitedNodeTolerations() (all []Toleration, changed bool) {
	for _, t := range p.Spec.Tolerations {
		if t.Seconds != nil && (t.Key == "node.kubernetes.io/not-ready" || t.Key == "node.kubernetes.io/unreachable") {
			t.Seconds, changed = nil, true
		}
		all = append(all, t)
	}
	return all, changed
}

// Container is a container of a pod.
type Container struct {
	Name          string    `json:"name"`
	Image         string    `json:"image"`
	Resources     Resources `json:"resources"`
	RestartPolicy string    `json:"restartPolicy"` // "Always" makes an init container a sidecar
	VolumeMounts  []Mount   `json:"volumeMounts"`
}

// Mount is a container's use of a volume.
type Mount struct {
	Name     string `json:"name"`
	ReadOnly bool   `json:"readOnly"`
}

// PodVolume is a volume of a pod.
type PodVolume struct {
	Name  string `json:"name"`
	Claim struct {
		Name string `json:"claimName"`
	} `json:"persistentVolumeClaim"`
	Ephemeral *struct{} `json:"ephemeral"`
	HostPath  Directory `json:"hostPath"`
	Image     struct {
		Reference string `json:"reference"`
	} `json:"image"`
}

// Images returns the images that the pod's node may download. There are none for a mirror pod, because the node has
// written its specification.
func (p *Pod) Images() (images []string) {
	if p.Annotations.Mirror != nil {
		return nil
	}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers, p.Spec.EphemeralContainers) {
		images = append(images, c.Image)
	}
	for _, v := range p.Spec.Volumes {
		if v.Image.Reference != "" {
			images = append(images, v.Image.Reference)
		}
	}
	return images
}

// Finished reports whether all containers have exited and will not be restarted.
func (p *Pod) Finished() bool { return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed" }

// Unschedulable reports whether the pod's scheduler has found no node for it.
func (p *Pod) Unschedulable() bool {
	c := FindCondition(p.Status.Conditions, "PodScheduled")
	return c.Status == "False" && c.Reason == "Unschedulable"
}

// Ready reports whether the pod can serve requests.
func (p *Pod) Ready() bool { return FindCondition(p.Status.Conditions, "Ready").Status == "True" }

// IsDaemon reports whether the pod exists only because its node does.
func (p *Pod) IsDaemon() bool {
	return slices.Contains(p.OwnerReferences, Owner{"DaemonSet"}) || slices.Contains(p.OwnerReferences, Owner{"Node"})
}

// Claims returns the pod's PersistentVolumeClaims in the form NAMESPACE/NAME.
func (p *Pod) Claims() (names []string) {
	for _, v := range p.Spec.Volumes {
		if v.Ephemeral != nil {
			names = append(names, p.Namespace+"/"+p.Name+"-"+v.Name)
		} else if v.Claim.Name != "" {
			names = append(names, p.Namespace+"/"+v.Claim.Name)
		}
	}
	return names
}

// SystemPaths matches the directories for sockets, devices, logs, plugins and temporary files instead of data.
const SystemPaths = `^/((dev|proc|sys|etc|run|tmp|opt/cni|` +
	`(usr/)?lib/modules|var/(run|log|lib/(kubelet|containerd|cni)))(/|$)|$)`

var systemPath = regexp.MustCompile(SystemPaths)

// WritableHostPaths returns the host paths that the pod can write to, except for SystemPaths.
func (p *Pod) WritableHostPaths() (paths []string) {
	for _, v := range p.Spec.Volumes {
		writes := func(c Container) bool { return slices.Contains(c.VolumeMounts, Mount{Name: v.Name}) }
		if path := v.HostPath.Path; path != "" && !systemPath.MatchString(path) &&
			(slices.ContainsFunc(p.Spec.Containers, writes) || slices.ContainsFunc(p.Spec.InitContainers, writes)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// Requests returns the pod's effective requests. Kubernetes: component-helpers/resource/helpers.go, PodRequests.
func (p *Pod) Requests() ResourceList {
	return p.total(func(r Resources) ResourceList { return r.Requests }, 0)
}

// Limits returns the pod's effective limits. A limit is infinite if one of the containers has none.
func (p *Pod) Limits() ResourceList {
	return p.total(func(r Resources) ResourceList { return r.Limits }, Quantity(math.Inf(1)))
}

func (p *Pod) total(list func(Resources) ResourceList, unset Quantity) ResourceList {
	return ResourceList{
		CPU:    p.Spec.Overhead.CPU + p.peak(func(r Resources) Quantity { return list(r).CPU }, unset),
		Memory: p.Spec.Overhead.Memory + p.peak(func(r Resources) Quantity { return list(r).Memory }, unset),
	}
}

// peak returns the pod-level amount if it is set, and otherwise the largest sum over containers that run concurrently.
func (p *Pod) peak(amount func(Resources) Quantity, unset Quantity) Quantity {
	var running, peak Quantity
	for _, c := range p.Spec.InitContainers {
		sum := running + cmp.Or(amount(c.Resources), unset)
		if peak = max(peak, sum); c.RestartPolicy == "Always" {
			running = sum
		}
	}
	for _, c := range p.Spec.Containers {
		running += cmp.Or(amount(c.Resources), unset)
	}
	return cmp.Or(amount(p.Spec.Resources), max(peak, running))
}
