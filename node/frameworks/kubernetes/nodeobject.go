package kubernetes

import (
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

// drainTaint keeps pods off a node that muster drains. The node is also cordoned, because database operators move
// their primaries only then. An annotation distinguishes that cordon from an administrator's.
const drainTaint = "muster/draining"

// The labels and annotations that Kubernetes and muster set again on a new Node.
var (
	automaticLabels = []string{
		hostnameLabel, "kubernetes.io/os", "kubernetes.io/arch", "beta.kubernetes.io/os", "beta.kubernetes.io/arch",
	}
	automaticAnnotations = []string{
		"node.alpha.kubernetes.io/ttl", "volumes.kubernetes.io/controller-managed-attach-detach",
		"alpha.kubernetes.io/provided-node-ip", "csi.volume.kubernetes.io/nodeid",
	}
)

// customized reports whether a node has a cordon, label, taint or annotation that a new Node would lack.
func (s *Scheduler) customized(n *node) bool {
	o := s.nodeObjects[n.Name]
	if o == nil {
		return false
	}
	for key, value := range o.Labels {
		if own, known := n.Labels[key]; (!known || own != value) && !slices.Contains(automaticLabels, key) {
			return true
		}
	}
	for _, key := range o.AnnotationKeys {
		if !slices.Contains(automaticAnnotations, key) && !strings.HasPrefix(key, "muster/") {
			return true
		}
	}
	cordoned := o.Spec.Unschedulable && o.Annotations.Draining == ""
	return cordoned || slices.ContainsFunc(o.Spec.Taints, func(t object.Taint) bool {
		return t.Key != drainTaint && !strings.HasPrefix(t.Key, "node.kubernetes.io/")
	})
}

// syncNodeObject makes the Node object show whether the node is draining, and updates the labels that have changed
// since the Node was registered.
func (s *Scheduler) syncNodeObject(n *node) {
	o := s.nodeObjects[n.Name]
	if o == nil {
		return
	}
	u := UpdateNode{Name: n.Name, Version: o.Version, Labels: map[string]string{}}
	if n.draining == "" {
		u.Uncordon = o.Annotations.Draining != ""
	} else if !o.Spec.Unschedulable {
		u.Cordon = n.draining
	}
	shown := ""
	for _, t := range o.Spec.Taints {
		if t.Key == drainTaint {
			shown = t.Value
		} else {
			u.Taints = append(u.Taints, t)
		}
	}
	if n.draining != "" {
		u.Taints = append(u.Taints, object.Taint{Key: drainTaint, Value: n.draining, Effect: "NoSchedule"})
	}
	for _, key := range n.Relabel {
		if o.Labels[key] != n.Labels[key] {
			u.Labels[key] = n.Labels[key]
		}
	}
	if len(n.Relabel) > 0 && len(u.Labels) == 0 {
		n.Relabel = nil
		s.driver.Write(nodeKey+n.Name, n)
	}
	if (shown != n.draining || len(u.Labels) > 0 || u.Uncordon || u.Cordon != "") && s.attempt("update node", n.ID) {
		s.emit(u)
	}
}
