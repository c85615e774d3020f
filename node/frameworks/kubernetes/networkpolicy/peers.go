package networkpolicy

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

const (
	// PeersNamespace holds the peer sets, and nothing else. Every node can read it.
	PeersNamespace = "muster-network-policy"
	// PeersPath is the collection of the peer sets.
	PeersPath = "/api/v1/namespaces/" + PeersNamespace + "/configmaps"
	// PeersLabel distinguishes peer sets from the ConfigMap that Kubernetes adds to every namespace.
	PeersLabel = "muster/peers"
	// PeersQuery selects all peer sets.
	PeersQuery = PeersPath + "?labelSelector=" + PeersLabel
)

// PeerSet is a ConfigMap that lists the pods of a selector, or the ports with one name. Nodes derive its name from the
// policy, so names and content must stay the same between releases.
type PeerSet struct {
	object.Meta `json:"metadata"`
	Data        struct {
		Members string // lines of ADDRESS:PORT; the port is 0 for a selector
	}
}

// localDNS stands for the DNS server of the node that reads a peer set.
var localDNS = netip.IPv4Unspecified()

// dnsPod returns the pod that policies written for other distributions expect to serve DNS.
func dnsPod() *Pod {
	pod := &Pod{Meta: object.Meta{Namespace: "kube-system", Labels: map[string]string{"k8s-app": "kube-dns"}}}
	pod.Spec.Containers = []Container{{Ports: []ContainerPort{{"dns", "UDP", 53}, {"dns-tcp", "TCP", 53}}}}
	return pod
}

// parseMembers leaves out what it cannot read, which denies those peers until the leader has repaired the set.
func parseMembers(text string, node netip.Addr) (members []netip.AddrPort) {
	for line := range strings.FieldsSeq(text) {
		if m, err := netip.ParseAddrPort(line); err == nil && m.Addr() == localDNS {
			members = append(members, netip.AddrPortFrom(node, m.Port()))
		} else if err == nil && m.Addr().Is4() {
			members = append(members, m)
		}
	}
	return normalize(members)
}

func formatMembers(members []netip.AddrPort) string {
	var text []byte
	for _, m := range normalize(members) {
		text = append(m.AppendTo(text), '\n')
	}
	return string(text)
}

func normalize(members []netip.AddrPort) []netip.AddrPort {
	slices.SortFunc(members, netip.AddrPort.Compare)
	return slices.Compact(members)
}

func (p Peer) selectsPods() bool { return p.PodSelector != nil || p.NamespaceSelector != nil }

// selectors returns the selectors of a peer of a policy in the given namespace.
func (p Peer) selectors(namespace string) (namespaces, pods *object.LabelSelector) {
	own := &object.LabelSelector{Labels: map[string]string{"kubernetes.io/metadata.name": namespace}}
	return cmp.Or(p.NamespaceSelector, own), cmp.Or(p.PodSelector, &object.LabelSelector{})
}

func podSetName(namespaces, pods *object.LabelSelector) string {
	return fmt.Sprintf("pods-%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q", *namespaces, *pods)))
}

func portSetName(protocol, name string) string {
	return "port-" + strings.ToLower(protocol) + "-" + name
}

// AllPods returns the sorted addresses of all pods, or nil if the leader has not published them.
func AllPods(node netip.Addr, peers []*PeerSet) []netip.AddrPort {
	name := podSetName(&object.LabelSelector{}, &object.LabelSelector{})
	if i := slices.IndexFunc(peers, func(set *PeerSet) bool { return set.Name == name }); i >= 0 {
		return parseMembers(peers[i].Data.Members, node)
	}
	return nil
}

// Resolve returns the members of all peer sets that the policies need, by name.
func Resolve(policies []*Policy, namespaces []*Namespace, pods []*Pod) map[string]string {
	dns := dnsPod()
	r := resolver{
		namespaces: namespaces, pods: map[string][]Endpoint{dns.Namespace: {{localDNS, dns}}}, sets: map[string]string{},
	}
	for _, pod := range pods {
		if address, ok := pod.peerAddress(); ok {
			r.pods[pod.Namespace] = append(r.pods[pod.Namespace], Endpoint{address, pod})
		}
	}
	if len(policies) > 0 {
		r.addPodSet(&object.LabelSelector{}, &object.LabelSelector{}) // for AllPods
	}
	for _, p := range policies {
		for _, rule := range slices.Concat(p.Spec.Ingress, p.Spec.Egress) {
			for _, peer := range rule.peers() {
				if peer.selectsPods() {
					r.addPodSet(peer.selectors(p.Namespace))
				}
			}
		}
		for _, rule := range p.Spec.Egress { // a node knows the named ports of its own pods
			for _, port := range rule.Ports {
				if name, named := port.Port.(string); named {
					r.addPortSet(port.Protocol, name)
				}
			}
		}
	}
	return r.sets
}

type resolver struct {
	namespaces []*Namespace
	pods       map[string][]Endpoint // by namespace
	sets       map[string]string
}

func (r resolver) addPodSet(namespaces, pods *object.LabelSelector) {
	r.addSet(podSetName(namespaces, pods), namespaces, func(e Endpoint) []netip.AddrPort {
		if !pods.Matches(e.Pod.Labels) {
			return nil
		}
		return []netip.AddrPort{netip.AddrPortFrom(e.Address, 0)}
	})
}

func (r resolver) addPortSet(protocol, name string) {
	r.addSet(portSetName(protocol, name), &object.LabelSelector{}, func(e Endpoint) []netip.AddrPort {
		return e.Pod.namedPorts(e.Address, protocol, name)
	})
}

func (r resolver) addSet(name string, namespaces *object.LabelSelector, membersOf func(Endpoint) []netip.AddrPort) {
	if _, done := r.sets[name]; done {
		return
	}
	var members []netip.AddrPort
	for _, namespace := range r.namespaces {
		if namespaces.Matches(namespace.Labels) {
			for _, e := range r.pods[namespace.Name] {
				members = append(members, membersOf(e)...)
			}
		}
	}
	r.sets[name] = formatMembers(members)
}
