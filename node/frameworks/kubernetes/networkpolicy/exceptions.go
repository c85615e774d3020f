package networkpolicy

import (
	"fmt"
	"slices"

	"muster/node/frameworks/kubernetes/object"
)

// Service holds the fields of a core/v1 Service that decide whether its pods see their clients' addresses.
type Service struct {
	object.Meta `json:"metadata"`
	Spec        struct {
		Selector              map[string]string
		ExternalTrafficPolicy string // empty for a Service that has only a cluster IP
	}
}

func (s *Service) masqueradesClientsOf(pod *Pod) bool {
	return s.Spec.ExternalTrafficPolicy == "Cluster" && s.Namespace == pod.Namespace &&
		len(s.Spec.Selector) > 0 && object.LabelSelector{Labels: s.Spec.Selector}.Matches(pod.Labels)
}

// Exceptions describes the parts of the policies that do not have the effect that their author may expect.
func Exceptions(policies []*Policy, namespaces []*Namespace, pods []*Pod, services []*Service) (warnings []string) {
	f := exceptionFinder{labels: map[string]map[string]string{}}
	for _, namespace := range namespaces {
		f.labels[namespace.Name] = namespace.Labels
	}
	for _, pod := range pods {
		f.addPod(pod, services)
	}
	for _, p := range policies {
		for _, text := range slices.Concat(f.checkSelectedPods(p), f.checkPeers(p)) {
			warnings = append(warnings, fmt.Sprintf("NetworkPolicy %s %s", p.Ref(), text))
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

type exceptionFinder struct {
	labels      map[string]map[string]string // by namespace
	hostPods    []*Pod
	masqueraded []backend
}

type backend struct {
	service string
	pod     *Pod
}

func (f *exceptionFinder) addPod(pod *Pod, services []*Service) {
	switch {
	case pod.finished():
	case pod.Spec.HostNetwork:
		f.hostPods = append(f.hostPods, pod)
	default:
		for _, s := range services {
			if s.masqueradesClientsOf(pod) {
				f.masqueraded = append(f.masqueraded, backend{s.Name, pod})
			}
		}
	}
}

func (f *exceptionFinder) checkSelectedPods(p *Policy) (warnings []string) {
	if i := slices.IndexFunc(f.hostPods, p.Selects); i >= 0 {
		warnings = append(warnings, "does not apply to pods with hostNetwork, such as "+f.hostPods[i].Name)
	}
	rules, _ := p.rules(ingress)
	namesClients := slices.ContainsFunc(rules, func(r Rule) bool { return len(r.From) > 0 })
	for _, b := range f.masqueraded {
		if namesClients && p.Selects(b.pod) {
			warnings = append(warnings,
				"may see a node's address for external clients of Service "+b.service+": set externalTrafficPolicy to Local")
		}
	}
	return warnings
}

func (f *exceptionFinder) checkPeers(p *Policy) (warnings []string) {
	for _, rule := range slices.Concat(p.Spec.Ingress, p.Spec.Egress) {
		for _, peer := range rule.peers() {
			if peer.IPBlock != nil {
				if _, err := peer.IPBlock.Ranges(); err != nil {
					warnings = append(warnings, "has an ipBlock that allows nothing: "+err.Error())
				}
				continue
			}
			namespaces, pods := peer.selectors(p.Namespace)
			if i := slices.IndexFunc(f.hostPods, func(pod *Pod) bool {
				return namespaces.Matches(f.labels[pod.Namespace]) && pods.Matches(pod.Labels)
			}); i >= 0 {
				warnings = append(warnings, fmt.Sprintf(
					"cannot select pods with hostNetwork as peers, such as %s: use an ipBlock", f.hostPods[i].Ref()))
			}
		}
	}
	return warnings
}
