package tlscert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"strings"
	"time"
)

// IngressCA signs the certificates of the hosts that the ingress serves. It is a root of its own, which muster trusts
// for nothing. Its certificate limits it to servers in some DNS domains, so clients enforce that even if its key is
// stolen.
type IngressCA struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// DeriveIngressCA returns the ingress CA that belongs to a, for the given lower-case domains and their subdomains.
//
// Its key and its name do not depend on the domains. After a change, the earlier certificate therefore still verifies
// the hosts in the earlier domains.
func (a *CA) DeriveIngressCA(domains []string) (*IngressCA, error) {
	if len(domains) == 0 { // X.509 would then permit all names
		return nil, errors.New("the ingress CA needs at least one domain")
	}
	secret, err := a.key.Bytes()
	if err != nil {
		return nil, err
	}
	key, id, err := deriveKey(secret, "muster: authority of ingress certificates ")
	if err != nil {
		return nil, err
	}

	serial := sha256.Sum256(fmt.Append(id[:], domains)) // browsers reject two certificates with one issuer and serial
	root := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial[:16]), SubjectKeyId: id[:20],
		Subject: pkix.Name{
			CommonName: "muster ingress CA", OrganizationalUnit: []string{a.certificate.Subject.CommonName},
		},
		NotBefore: rootFrom, NotAfter: rootUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
		ExtKeyUsage:         []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		PermittedDNSDomains: domains, PermittedDNSDomainsCritical: true,
		ExcludedIPRanges: []*net.IPNet{
			{IP: make(net.IP, net.IPv4len), Mask: make(net.IPMask, net.IPv4len)},
			{IP: make(net.IP, net.IPv6len), Mask: make(net.IPMask, net.IPv6len)},
		},
	}
	certificate, err := selfSign(root, key)
	if err != nil {
		return nil, err
	}
	return &IngressCA{certificate: certificate, key: key}, nil
}

// PEM returns the CA certificate that clients need to verify hosts.
func (a *IngressCA) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw})
}

// Permits reports whether a lower-case host, which may be a wildcard, is in one of the CA's domains.
func (a *IngressCA) Permits(host string) bool {
	return slices.ContainsFunc(a.certificate.PermittedDNSDomains, func(domain string) bool {
		return host == domain || strings.HasSuffix(host, "."+domain)
	})
}

// IssueForHost issues a certificate for a host name, which may be a wildcard. Clients reject it unless the CA permits
// the host.
func (a *IngressCA) IssueForHost(public crypto.PublicKey, host string, now time.Time) ([]byte, error) {
	leaf := newLeaf(host, now)
	leaf.DNSNames = []string{host}
	return x509.CreateCertificate(rand.Reader, leaf, a.certificate, public, a.key)
}

// IsIssuerOf reports whether a certificate names this CA as its issuer. It does not verify the signature.
func (a *IngressCA) IsIssuerOf(leaf *x509.Certificate) bool {
	return bytes.Equal(leaf.AuthorityKeyId, a.certificate.SubjectKeyId)
}
