package kubernetes

import "muster/node/frameworks/kubernetes/object"

// Kind is a kind of object that the scheduler watches. Its value is the name of the API resource.
type Kind string

// The watched kinds.
const (
	Pods    Kind = "pods"
	Nodes   Kind = "nodes"
	Claims  Kind = "persistentvolumeclaims"
	Volumes Kind = "persistentvolumes"
)

// objects is the scheduler's copy of the cluster's API objects.
type objects struct {
	watching map[Kind]bool

	pods       map[string]*pod            // by UID
	unsettled  map[string]*pod            // the pods that the next pass must examine, by UID
	podsByNode map[string]map[string]*pod // bound pods that have not finished, by node name and UID

	finishedByNode map[string]map[string]bool // finished pods that are not being deleted, by node name and UID

	nodeObjects   map[string]*object.Node   // by name
	claims        map[string]*object.Claim  // by NAMESPACE/NAME
	volumeObjects map[string]*object.Volume // by name
}

func newObjects() objects {
	return objects{
		watching: map[Kind]bool{}, pods: map[string]*pod{}, unsettled: map[string]*pod{},
		podsByNode: map[string]map[string]*pod{}, nodeObjects: map[string]*object.Node{},
		finishedByNode: map[string]map[string]bool{},
		claims:         map[string]*object.Claim{}, volumeObjects: map[string]*object.Volume{},
	}
}

// synced reports whether the copy is current. The scheduler changes nothing while it is not.
func (o *objects) synced() bool {
	return o.watching[Pods] && o.watching[Nodes] && o.watching[Claims] && o.watching[Volumes]
}

// WatchFailed records that the objects of a kind are out of date until their next complete list.
func (o *objects) WatchFailed(kind Kind) { o.watching[kind] = false }

// ObserveNodes applies changes to Nodes.
func (o *objects) ObserveNodes(c object.Changes[object.Node]) {
	o.watching[Nodes] = o.watching[Nodes] || c.Complete
	applyChanges(o.nodeObjects, c, func(n *object.Node) string { return n.Name })
}

// ObserveClaims applies changes to PersistentVolumeClaims.
func (o *objects) ObserveClaims(c object.Changes[object.Claim]) {
	o.watching[Claims] = o.watching[Claims] || c.Complete
	applyChanges(o.claims, c, func(c *object.Claim) string { return c.Ref().String() })
}

// ObserveVolumes applies changes to PersistentVolumes.
func (o *objects) ObserveVolumes(c object.Changes[object.Volume]) {
	o.watching[Volumes] = o.watching[Volumes] || c.Complete
	applyChanges(o.volumeObjects, c, func(v *object.Volume) string { return v.Name })
}

func applyChanges[T any](all map[string]*T, c object.Changes[T], key func(*T) string) {
	if c.Complete {
		clear(all)
	}
	for _, e := range c.Events {
		if e.Deleted {
			delete(all, key(e.Object))
		} else {
			all[key(e.Object)] = e.Object
		}
	}
}

// ObservePods applies changes to Pods. A finished pod counts as deleted.
func (o *objects) ObservePods(c object.Changes[object.Pod]) {
	if c.Complete {
		o.watching[Pods] = true
		clear(o.finishedByNode)
		for uid := range o.pods {
			o.setPod(uid, nil)
		}
	}
	for _, e := range c.Events {
		o.trackFinished(e)
		if e.Deleted || e.Object.Finished() {
			o.setPod(e.Object.UID, nil)
		} else {
			o.setPod(e.Object.UID, e.Object)
		}
	}
}

func (o *objects) trackFinished(e object.Event[object.Pod]) {
	p, node := e.Object, e.Object.Spec.NodeName
	if e.Deleted || !p.Finished() || p.Terminating() {
		if delete(o.finishedByNode[node], p.UID); len(o.finishedByNode[node]) == 0 {
			delete(o.finishedByNode, node)
		}
		return
	}
	if o.finishedByNode[node] == nil {
		o.finishedByNode[node] = map[string]bool{}
	}
	o.finishedByNode[node][p.UID] = true
}

func (o *objects) setPod(uid string, current *object.Pod) {
	p := o.touchPod(uid)
	if p.Pod != nil {
		if delete(o.podsByNode[p.Spec.NodeName], uid); len(o.podsByNode[p.Spec.NodeName]) == 0 {
			delete(o.podsByNode, p.Spec.NodeName)
		}
	}
	if p.Pod = current; current == nil || p.Spec.NodeName == "" {
		return
	}
	if o.podsByNode[p.Spec.NodeName] == nil {
		o.podsByNode[p.Spec.NodeName] = map[string]*pod{}
	}
	o.podsByNode[p.Spec.NodeName][uid] = p
}

// touchPod returns the state of a pod, which it creates if necessary, and makes the next pass examine the pod.
func (o *objects) touchPod(uid string) *pod {
	if o.pods[uid] == nil {
		o.pods[uid] = &pod{uid: uid}
	}
	o.unsettled[uid] = o.pods[uid]
	return o.pods[uid]
}
