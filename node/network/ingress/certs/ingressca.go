package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/netmap/route"
	"muster/node/tlscert"
)

const maxIssuedPerSync = 100 // maximum certificates issued per request, to limit the size of a Raft write

// CAPath is the API path of the ingress CA. A domain's path is CADomainsPath followed by its name.
const (
	CAPath        = "/muster/v1/ingress-ca"
	CADomainsPath = CAPath + "/domains/"
)

// CAView describes the ingress CA.
type CAView struct {
	Domains []string `json:"domains"` // it signs for these and their subdomains
	PEM     string   `json:"pem"`     // its certificate; during a rotation, also that of its successor
}

// NodeNames holds the hosts whose certificates would also be valid for the API of a node.
type NodeNames map[string]bool

// NewNodeNames returns the NodeNames for the lower-case names of the nodes and the cluster.
func NewNodeNames(names []string) NodeNames {
	hosts := NodeNames{}
	for _, name := range names {
		hosts[name] = true
		if _, parent, found := strings.Cut(name, "."); found {
			hosts["*."+parent] = true
		}
	}
	return hosts
}

func usesIngressCA(s route.CertificateSource) bool {
	return s == route.AutoCertificate || s == route.ClusterCertificate || s == route.SecretCertificate
}

// checkIssuable returns why the ingress CA does not sign for a host, or nil.
func (c Cluster) checkIssuable(host string) error {
	if c.NodeNames[host] { // a client may trust both CAs, and the ingress nodes get the key
		return errors.New("the ingress CA does not sign for the name of a node or of the cluster: choose another host")
	}
	if !c.IngressCA.Permits(host) {
		return fmt.Errorf("it is outside the domains of the ingress CA: an admin can add it with "+
			"`muster cluster ca domain add %s`", strings.TrimPrefix(host, "*."))
	}
	return nil
}

// issuanceFailures returns the hosts that need the ingress CA, but get no certificate from it.
func (c Cluster) issuanceFailures() map[string]Failure {
	failures := map[string]Failure{}
	for host, source := range c.Hosts {
		if err := c.checkIssuable(host); err != nil && usesIngressCA(source) {
			failures[clusterKeys+host] = Failure{Reason: err.Error()}
		}
	}
	return failures
}

// awaitsUpgrade reports whether a certificate stays although 0.7.0 has signed it with the cluster CA. A leader of that
// release would replace its successor again, and admins need time to give the ingress CA to clients.
func (u *update) awaitsUpgrade(host string, leaf *x509.Certificate) bool {
	return u.Upgrading && leaf != nil && u.Authority.IsIssuerOf(leaf) && !u.NodeNames[host]
}

// isCurrent reports whether a host's stored certificate of the source "cluster" can stay.
func (u *update) isCurrent(host string) bool {
	leaf := leafOf(u.entries[clusterKeys+host])
	if leaf == nil || !usesIngressCA(u.Hosts[host]) || tlscert.IsPostdated(leaf, u.now) {
		return false
	}
	if u.awaitsUpgrade(host, leaf) {
		return u.now.Before(leaf.NotAfter)
	}
	return u.IngressCA.IsIssuerOf(leaf) && u.checkIssuable(host) == nil && !renewalDue(leaf, u.now)
}

func (u *update) mayIssue(host string) bool {
	return usesIngressCA(u.Hosts[host]) && u.checkIssuable(host) == nil
}

// issue has the ingress CA sign certificates for the exposed hosts. It signs a certificate if the current one is
// missing, due for renewal, postdated, or from another CA.
func (u *update) issue() error {
	issued := 0
	for _, host := range slices.Sorted(maps.Keys(u.Hosts)) {
		if !u.mayIssue(host) || u.isCurrent(host) {
			continue
		}
		key, err := newKey()
		if err != nil {
			return err
		}
		der, err := u.IngressCA.IssueForHost(key.Public(), host, u.now)
		if err != nil {
			return fmt.Errorf("issue a certificate for %s: %w", host, err)
		}
		text, err := encodePair([][]byte{der}, key)
		if err != nil {
			return err
		}

		u.set(clusterKeys+host, []byte(text))
		issued++
		if issued == maxIssuedPerSync {
			break
		}
	}
	return nil
}
