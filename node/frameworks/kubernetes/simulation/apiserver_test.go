package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
)

// A collection holds the objects of one kind, and the events that its watch has not delivered yet.
type collection[T any] struct {
	items   map[string]*T
	pending []object.Event[T]
}

func (c *collection[T]) put(key string, item *T) {
	if c.items == nil {
		c.items = map[string]*T{}
	}
	c.items[key] = item
	c.pending = append(c.pending, object.Event[T]{Object: new(*item)})
}

func (c *collection[T]) remove(key string) {
	if item := c.items[key]; item != nil {
		delete(c.items, key)
		c.pending = append(c.pending, object.Event[T]{Object: item, Deleted: true})
	}
}

func (c *collection[T]) flush(k *kube, observe func(object.Changes[T])) {
	if !k.watched {
		c.pending = nil
		for _, item := range sorted(c.items) {
			c.pending = append(c.pending, object.Event[T]{Object: new(*item)})
		}
	} else if len(c.pending) == 0 || k.w.loss > 0 && k.w.random.IntN(2) == 0 { // watches lag independently
		return
	}
	observe(object.Changes[T]{Complete: !k.watched, Events: c.pending})
	c.pending = nil
	k.w.framework.tick()
}

// kube models the API server and the controllers. The name of a pod or claim is also its UID.
type kube struct {
	w       *world
	pods    collection[object.Pod]
	nodes   collection[object.Node]
	claims  collection[object.Claim]
	volumes collection[object.Volume]
	watched bool
	down    bool

	queue       schedulingQueue
	deployments []*deployment
	volumeNodes map[string]string    // node name by volume name
	stopsAt     map[string]time.Time // by UID of a terminating pod
	killed      map[string]bool      // by UID of a pod whose task was killed
	resized     map[string]bool      // by pod UID
	admitted    map[string]*executor // the executor that last ran a task, by pod UID
	warnings    map[string]string    // by UID
	evictsAt    map[string]time.Time // by name of a node that is not ready
	customized  map[[2]string]bool   // by node name and kind of setting
	nodeStarts  int
}

func newKube(w *world) *kube {
	return &kube{
		w: w, volumeNodes: map[string]string{}, stopsAt: map[string]time.Time{}, killed: map[string]bool{},
		warnings: map[string]string{}, admitted: map[string]*executor{}, resized: map[string]bool{},
		evictsAt: map[string]time.Time{}, customized: map[[2]string]bool{},
	}
}

// disconnect breaks the watches and fails the extender requests.
func (k *kube) disconnect() {
	k.watched, k.queue = false, newSchedulingQueue(k)
	k.w.framework.WatchFailed(kubernetes.Pods)
}

func (k *kube) step() {
	k.checkSettings()
	if k.down {
		return
	}
	for _, p := range sorted(k.pods.items) {
		if p.Spec.NodeName != "" && k.nodes.items[p.Spec.NodeName] == nil { // garbage collection
			k.deletePod(p, time.Minute)
		}
		tolerates := len(p.Spec.Tolerations) > 0 && p.Spec.Tolerations[0].Seconds == nil
		if k.w.due(k.evictsAt[p.Spec.NodeName]) && !tolerates &&
			slices.ContainsFunc(sorted(k.nodes.items), (*object.Node).Ready) {
			k.deletePod(p, podStopTime)
		}
		// Only a kubelet confirms the deletion of a pod whose Node exists.
		if n := k.nodes.items[p.Spec.NodeName]; k.w.due(k.stopsAt[p.UID]) && (n == nil || n.Ready()) {
			k.pods.remove(p.UID)
		}
	}
	for _, v := range sorted(k.volumes.items) {
		if k.claims.items[v.Spec.ClaimRef.UID] == nil && v.Status.Phase != "Released" {
			v.Status.Phase = "Released"
			k.volumes.put(v.Name, v)
		}
	}
	for _, d := range k.deployments {
		d.sync()
	}
	f := k.w.framework
	k.nodes.flush(k, f.ObserveNodes)
	k.claims.flush(k, f.ObserveClaims)
	k.volumes.flush(k, f.ObserveVolumes)
	k.pods.flush(k, f.ObservePods)
	k.watched = true
	k.queue.scheduleNext()
}

func (k *kube) deletePod(p *object.Pod, grace time.Duration) {
	if p.Spec.NodeName == "" || grace == 0 {
		k.pods.remove(p.UID)
	} else if !p.Terminating() {
		p.DeletionTimestamp, k.stopsAt[p.UID] = k.w.now.String(), k.w.now.Add(grace)
		k.pods.put(p.UID, p)
	}
}

func (k *kube) apply(e kubernetes.Effect) {
	switch e := e.(type) {
	case kubernetes.Reply:
		k.queue.handleReply(e)
	case kubernetes.Occupancy:
		k.w.framework.occupancy = &e
	case kubernetes.Deleted:
		k.w.framework.deleted = true
	case kubernetes.SearchVolume:
		k.w.framework.FinishSearch(e.Name, slices.ContainsFunc(k.w.machines, func(m *machine) bool {
			return m.registered && kubernetes.HoldsVolume(m.total.Proto(), e.Name)
		}))
		k.w.framework.tick()
	case kubernetes.FindVolume:
		for _, m := range k.w.machines {
			if m.registered && m.id.GetValue() == e.Agent {
				k.w.framework.CheckVolume(e, m.total.Proto())
				k.w.framework.tick()
			}
		}
	default:
		if !k.down && !k.w.lost() {
			k.change(e)
		}
	}
}

func (k *kube) change(e kubernetes.Effect) {
	switch e := e.(type) {
	case kubernetes.RetryPod:
		delete(k.queue.retryAt, e.Pod.UID)
	case kubernetes.ReviewShortage:
		k.w.framework.FinishReview(k.w.now, e.PodUID, k.review())
		k.w.framework.tick()
	case kubernetes.RevertResize:
		if p := k.pods.items[e.Pod.UID]; p != nil {
			k.resize(p, e.Spec.Containers[0].Resources.Requests.CPU)
		}
	case kubernetes.EvictPod:
		if p := k.pods.items[e.Pod.UID]; p != nil && k.withinBudget(p) {
			k.deletePod(p, podStopTime)
		}
	case kubernetes.DeletePod:
		if p := k.pods.items[e.Pod.UID]; p != nil && e.Force {
			k.deletePod(p, 0)
			if m := k.w.machine(p.Spec.NodeName); m.kubelet() != nil && !k.isLeftBehind(p, m) {
				k.w.Fatalf("pod %s is deleted by force while its node runs", p.UID)
			}
		} else if p != nil {
			k.checkDeletion(p, e.Reason)
			k.warnings[p.UID] = e.Reason
			k.deletePod(p, podStopTime)
		}
	case kubernetes.FailPod:
		if p := k.pods.items[e.Pod.UID]; p != nil {
			k.checkDeletion(p, e.Reason)
			p.Status.Phase = "Failed"
			k.pods.put(p.UID, p)
		}
	case kubernetes.SetTolerations:
		if p := k.pods.items[e.Pod.UID]; p != nil {
			p.Spec.Tolerations = e.Tolerations
			k.pods.put(p.UID, p)
		}
	case kubernetes.UpdateNode:
		k.updateNode(e)
	case kubernetes.ReportNodeStopped:
		k.reportNodeStopped(e.Name)
	case kubernetes.DeleteNode:
		if n := k.nodes.items[e.Name]; n != nil && n.Version == e.Version {
			k.nodes.remove(e.Name)
		}
	case kubernetes.CreateVolume:
		k.createVolume(e)
	case kubernetes.DeleteVolume:
		if v := k.volumes.items[e.Name]; v != nil && v.UID == e.UID {
			k.volumes.remove(e.Name)
		}
	case kubernetes.RejectClaim:
		if c := k.claims.items[e.Claim.UID]; c != nil {
			c.Annotations.SelectedNode, k.warnings[c.UID] = "", e.Reason
			k.claims.put(c.UID, c)
		}
	}
}

func (k *kube) createClaim(mib object.Quantity, accessMode string) *object.Claim {
	name := fmt.Sprintf("%08x-0000-4000-8000-000000000000", k.w.next())
	c := &object.Claim{Meta: object.Meta{Namespace: "default", Name: name, UID: name}}
	c.Annotations.Provisioner, c.Spec.StorageClassName = kubernetes.Provisioner, kubernetes.StorageClass
	c.Spec.Resources.Requests.Storage, c.Spec.AccessModes = mib*(1<<20), []string{accessMode}
	k.claims.put(name, c)
	return c
}

func (k *kube) createVolume(e kubernetes.CreateVolume) {
	if k.volumes.items[e.Name] != nil {
		return
	}
	v := &object.Volume{Meta: object.Meta{Name: e.Name, UID: fmt.Sprint(k.w.next())}}
	v.Annotations.ProvisionedBy, v.Spec.ReclaimPolicy, v.Status.Phase = kubernetes.Provisioner, "Delete", "Bound"
	v.Spec.ClaimRef = e.Claim
	onNode := object.Requirement{Key: "kubernetes.io/hostname", Operator: "In", Values: []string{e.Node}}
	v.Spec.NodeAffinity.Required.Terms = []object.SelectorTerm{{Labels: []object.Requirement{onNode}}}
	v.Spec.ReclaimPolicy = cmp.Or(e.Settings.ReclaimPolicy, v.Spec.ReclaimPolicy)
	v.AllAnnotations = e.Settings.Annotations
	k.volumes.put(v.Name, v)
	if k.volumeNodes[v.Name] != "" {
		k.queue.retryAll()
	}
	k.volumeNodes[v.Name] = e.Node
	if c := k.claims.items[e.Claim.UID]; c != nil {
		c.Spec.VolumeName = v.Name
		k.claims.put(c.UID, c)
	}
}
