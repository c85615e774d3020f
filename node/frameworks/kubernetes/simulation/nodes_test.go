package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

// putNode stores a new version of a Node.
func (k *kube) putNode(n *object.Node) {
	n.Version = fmt.Sprint(k.w.next())
	k.nodes.put(n.Name, n)
	k.queue.retryAll()
}

// registerNode models the start of a kubelet, which does not update the labels of an existing Node.
func (k *kube) registerNode(config protocol.NodeConfig) {
	n := k.nodes.items[config.Name]
	if n == nil {
		n = &object.Node{Meta: object.Meta{Name: config.Name, UID: fmt.Sprint(k.w.next()), Labels: config.Labels}}
		n.Labels["kubernetes.io/hostname"] = n.Name
		n.Status.Allocatable = object.ResourceList{CPU: 4, Memory: 8 << 30}
	}
	n.Status.Conditions = []object.Condition{{Type: "Ready", Status: "True"}}
	delete(k.evictsAt, n.Name)
	k.putNode(n)
}

func (k *kube) reportNodeStopped(name string) {
	if n := k.nodes.items[name]; n != nil && k.w.machine(name).kubelet() == nil {
		n.Status.Conditions, k.evictsAt[name] = nil, k.w.now.Add(5*time.Minute)
		k.putNode(n)
	}
}

func (k *kube) updateNode(e kubernetes.UpdateNode) {
	n := k.nodes.items[e.Name]
	if n == nil || n.Version != e.Version {
		return
	}
	n.Spec.Taints, n.Labels = e.Taints, maps.Clone(n.Labels)
	maps.Copy(n.Labels, e.Labels)
	maps.DeleteFunc(n.Labels, func(_, value string) bool { return value == "" })
	if e.Uncordon {
		n.Spec.Unschedulable, n.Annotations.Draining = false, ""
	} else if e.Cordon != "" {
		n.Spec.Unschedulable, n.Annotations.Draining = true, e.Cordon
	}
	k.putNode(n)
}

func acceptsPods(n *object.Node) bool {
	return n.Ready() && !n.Spec.Unschedulable &&
		!slices.ContainsFunc(n.Spec.Taints, func(t object.Taint) bool { return t.Effect == "NoSchedule" })
}

// A setting is an administrator's change to a Node.
type setting struct {
	apply func(*object.Node)
	holds func(*object.Node) bool
}

var (
	adminTaint = object.Taint{Key: "dedicated", Value: "a", Effect: "PreferNoSchedule"}
	settings   = map[string]setting{
		"label": {
			func(n *object.Node) { n.Labels["team"] = "a" },
			func(n *object.Node) bool { return n.Labels["team"] == "a" },
		},
		"taint": {
			func(n *object.Node) { n.Spec.Taints = append(slices.Clip(n.Spec.Taints), adminTaint) },
			func(n *object.Node) bool { return slices.Contains(n.Spec.Taints, adminTaint) },
		},
		"annotation": {
			func(n *object.Node) { n.AnnotationKeys = []string{"owner"} },
			func(n *object.Node) bool { return len(n.AnnotationKeys) > 0 },
		},
		"cordon": {
			func(n *object.Node) { n.Spec.Unschedulable = true },
			func(n *object.Node) bool { return n.Spec.Unschedulable },
		},
	}
)

// customize applies a setting to a machine's Node, if it has one. From then on, checkSettings requires it. kubectl
// sends no request for a node that is already cordoned.
func (k *kube) customize(m *machine, kind string) {
	if n := k.nodes.items[m.name]; n != nil && (kind != "cordon" || !n.Spec.Unschedulable) {
		n.Labels = maps.Clone(n.Labels)
		settings[kind].apply(n)
		k.putNode(n)
		k.customized[[2]string{m.name, kind}] = true
	}
}

func (k *kube) checkSettings() {
	for key := range k.customized {
		if n := k.nodes.items[key[0]]; n == nil || !settings[key[1]].holds(n) {
			k.w.Fatalf("node %s has lost its %s", key[0], key[1])
		}
	}
}

func (k *kube) uncordonAll() {
	for _, n := range sorted(k.nodes.items) {
		delete(k.customized, [2]string{n.Name, "cordon"})
		n.Spec.Unschedulable = false
		k.putNode(n)
	}
}

// reportMachines models package clusters.
func (w *world) reportMachines() {
	if w.now.Sub(epoch)%(10*time.Second) != time.Second {
		return
	}
	hosts := map[string]string{}
	for _, m := range w.machines {
		if m.registered && !w.registry.Agent(m.id.GetValue()).GetDeactivated() {
			hosts[m.id.GetValue()] = m.name
		}
	}
	w.framework.ObserveMachines(hosts)
	w.framework.tick()
}
