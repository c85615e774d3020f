package networkpolicy

import (
	"fmt"
	"slices"
)

// Exceptions describes the parts of the policies that do not have the effect that their author may expect.
func Exceptions(policies []*Policy, namespaces []*Namespace, pods []*Pod) (warnings []string) {
	hostPods := slices.DeleteFunc(slices.Clone(pods), func(p *Pod) bool { return !p.Spec.HostNetwork || p.finished() })
	labels := map[string]map[string]string{}
	for _, namespace := range namespaces {
		labels[namespace.Name] = namespace.Labels
	}
	for _, p := range policies {
		warn := func(format string, arg any) {
			warnings = append(warnings, fmt.Sprintf("NetworkPolicy %s "+format, p.Ref(), arg))
		}
		if i := slices.IndexFunc(hostPods, p.Selects); i >= 0 {
			warn("does not apply to pods with hostNetwork, such as %s", hostPods[i].Name)
		}
		for _, rule := range slices.Concat(p.Spec.Ingress, p.Spec.Egress) {
			for _, peer := range rule.peers() {
				if peer.IPBlock != nil {
					if _, err := peer.IPBlock.ranges(); err != nil {
						warn("has an ipBlock that allows nothing: %v", err)
					}
					continue
				}
				namespaces, pods := peer.selectors(p.Namespace)
				if i := slices.IndexFunc(hostPods, func(pod *Pod) bool {
					return namespaces.Matches(labels[pod.Namespace]) && pods.Matches(pod.Labels)
				}); i >= 0 {
					warn("cannot select pods with hostNetwork as peers, such as %s: use an ipBlock", hostPods[i].Ref())
				}
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
