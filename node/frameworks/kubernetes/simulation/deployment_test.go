package simulation

import (
	"fmt"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

// A deployment models a Deployment with a PodDisruptionBudget.
type deployment struct {
	k            *kube
	prefix       string
	template     object.Pod
	replicas     int
	minAvailable int
}

func containers(cpus object.Quantity) []object.Container {
	return []object.Container{{Resources: object.Resources{Requests: object.ResourceList{CPU: cpus}}}}
}

func (w *world) deploy(replicas int, cpus object.Quantity) *deployment {
	d := &deployment{k: w.kube, prefix: fmt.Sprintf("app%d-", w.next()), replicas: replicas}
	d.template.Spec.Containers, d.template.Status.QOSClass = containers(cpus), "Burstable"
	d.template.Labels = map[string]string{"app": d.prefix}
	d.template.OwnerReferences = []object.Owner{{Kind: "ReplicaSet"}}
	d.template.Spec.Tolerations = []object.Toleration{{Key: "node.kubernetes.io/not-ready", Seconds: new(int64(300))}}
	if cpus == 0 {
		d.template.Status.QOSClass = "BestEffort"
	}
	w.kube.deployments = append(w.kube.deployments, d)
	return d
}

func (d *deployment) mount(c *object.Claim) *deployment {
	d.template.Spec.Volumes = make([]object.PodVolume, 1)
	d.template.Spec.Volumes[0].Claim.Name = c.Name
	return d
}

func (d *deployment) pods() []*object.Pod {
	return slices.DeleteFunc(sorted(d.k.pods.items), func(p *object.Pod) bool {
		return !strings.HasPrefix(p.UID, d.prefix) || p.Terminating()
	})
}

func (d *deployment) sync() {
	pods := d.pods()
	for range d.replicas - len(pods) {
		p, name := d.template, fmt.Sprint(d.prefix, d.k.w.next())
		p.Namespace, p.Name, p.UID = "default", name, name
		d.k.pods.put(name, &p)
	}
	for _, p := range pods[min(d.replicas, len(pods)):] {
		d.k.deletePod(p, podStopTime)
	}
}

// tasks returns the tasks of the pods that run.
func (d *deployment) tasks() (tasks []*task) {
	for _, p := range d.pods() {
		if p.Spec.NodeName == "" {
			continue
		}
		if t := d.k.w.machine(p.Spec.NodeName).podTask(p.UID); t != nil && t.executor.started {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

func (d *deployment) ready() bool { return len(d.tasks()) == d.replicas }

func (k *kube) withinBudget(p *object.Pod) bool {
	return !slices.ContainsFunc(k.deployments, func(d *deployment) bool {
		return strings.HasPrefix(p.UID, d.prefix) && d.minAvailable > 0 && len(d.tasks()) <= d.minAvailable
	})
}

// resize changes a pod's request. The kubelet applies it immediately, unless it exceeds the machine.
func (k *kube) resize(p *object.Pod, cpus object.Quantity) {
	if p.Spec.NodeName != "" {
		allocated := object.ResourceList{CPU: cpus}
		if p.Status.Conditions = []object.Condition{{Type: "Ready", Status: "True"}}; cpus > 4 {
			allocated = p.AllocatedRequests()
			p.Status.Conditions = append(p.Status.Conditions, object.Condition{Type: "PodResizePending", Status: "True"})
		}
		p.Status.Containers = []object.ContainerStatus{{Allocated: allocated}}
	} else if cpus > 1 {
		return // the pod might never fit
	}
	p.Spec.Containers = containers(cpus)
	k.resized[p.UID] = true
	k.pods.put(p.UID, p)
}
