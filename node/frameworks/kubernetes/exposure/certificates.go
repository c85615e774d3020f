package exposure

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/netmap/route"
)

const maxCertificateBytes = 32 << 10

type certificate struct {
	source route.CertificateSource
	pem    string
}

// addCertificates gives all routes of a host the certificate of the oldest Ingress that has a route and a tls entry for
// it. Other hosts use the ingress CA, so that their names are not sent to a public CA.
func (p *plan) addCertificates(hosts map[*ingress][]string) {
	chosen := map[string]certificate{}
	for _, i := range p.ingresses {
		for _, host := range hosts[i] {
			if chosen[host].source == "" {
				chosen[host] = p.certificateFor(i, host)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.records)) {
		record := p.records[name]
		record.Certificates = map[string]string{}
		for i, r := range record.Routes {
			c := chosen[r.Host]
			if record.Routes[i].Certificate = cmp.Or(c.source, route.ClusterCertificate); c.pem != "" {
				record.Certificates[r.Host] = c.pem
				chosen[r.Host] = certificate{source: c.source} // one copy serves all records
			}
		}
	}
}

// certificateFor returns the zero value if the Ingress has no tls entry for the host.
func (p *plan) certificateFor(i *ingress, host string) certificate {
	_, parent, _ := strings.Cut(host, ".")
	for _, entry := range i.Spec.TLS {
		if len(entry.Hosts) > 0 && !slices.Contains(entry.Hosts, host) && !slices.Contains(entry.Hosts, "*."+parent) {
			continue
		}
		if entry.SecretName == "" {
			return certificate{source: route.AutoCertificate}
		}
		pem, err := p.readSecret(i.Namespace, entry.SecretName)
		if err == nil && !p.reserveBytes(i, len(pem)) {
			err = errTooLarge
		}
		if err != nil {
			p.warn(i.subject(), "%s has a certificate of the ingress CA instead of the Secret %s: %v", host, entry.SecretName, err)
			return certificate{source: route.ClusterCertificate}
		}
		return certificate{route.SecretCertificate, pem}
	}
	return certificate{}
}

func (p *plan) readSecret(namespace, name string) (string, error) {
	i := slices.IndexFunc(p.secrets, func(s *secret) bool { return s.Namespace == namespace && s.Name == name })
	if i < 0 {
		return "", errors.New("it does not exist, or its type is not kubernetes.io/tls")
	}
	pem := slices.Concat(p.secrets[i].Data["tls.crt"], []byte("\n"), p.secrets[i].Data["tls.key"])
	if len(pem) > maxCertificateBytes {
		return "", fmt.Errorf("it is larger than %d KiB", maxCertificateBytes>>10)
	}
	_, err := tls.X509KeyPair(pem, pem)
	return string(pem), err
}
