package pki

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/protocol"
)

// SignNode returns the certificates of a node. Its address must be in one of the given ranges, so that a node cannot
// get a server certificate for another node or for a virtual IP of the API server. Both certificates get the groups.
func (ca *CA) SignNode(
	name string, r protocol.CertificateRequest, ranges []netip.Prefix, groups ...string,
) (protocol.Certificates, error) {
	key, err := x509.ParsePKIXPublicKey(r.PublicKey)
	if err != nil {
		return protocol.Certificates{}, fmt.Errorf("publicKey: %w", err)
	}
	ip, err := netip.ParseAddr(r.Address)
	if err != nil || !slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return protocol.Certificates{}, fmt.Errorf("address: got %.80q, expected an address in %v", r.Address, ranges)
	}
	node := Identity{User: "system:node:" + name, Groups: []string{"system:nodes"}, Hosts: []string{r.Address}}
	node.Groups = append(node.Groups, groups...)
	start := time.Now().Add(-clockSkew)
	kubelet, err := ca.sign(node, key, start, Lifetime)
	if err != nil {
		return protocol.Certificates{}, err
	}
	proxy, err := ca.sign(Identity{User: "system:kube-proxy", Groups: groups}, key, start, Lifetime)
	if err != nil {
		return protocol.Certificates{}, err
	}
	return protocol.Certificates{CA: string(ca.Certificate()), Kubelet: string(kubelet), Proxy: string(proxy)}, nil
}
