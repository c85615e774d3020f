package certapi

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"muster/node/feature"
	"muster/node/network/ingress/certs"
	"muster/node/tlscert"
)

// The domains are not in certs.StoreName, because a snapshot must keep them. A leader of 0.7.0 ignores them.
const (
	domainsStore = "ingress-ca"
	domainsKey   = "domains"

	maxDomains    = 100
	maxDomainName = 253
)

// defaultDomains are reserved for examples and private use, so they name no site that a client could be deceived about
// on the Internet. See RFC 2606, RFC 8375 and ICANN's resolution on "internal". The list is sorted.
var defaultDomains = []string{
	"example", "example.com", "example.net", "example.org", "home.arpa", "internal", "localhost", "test",
}

// clusterDomains hold the names that the cluster's DNS server resolves, including those of the leader.
var clusterDomains = []string{"muster", "mesos", "thisdcos.directory"}

// domainForm requires a letter in the last label, which excludes IP addresses.
var domainForm = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)*[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

func (s *server) caRoutes() []feature.Route {
	const domain = certs.CADomainsPath + "{domain}"
	show := func(*http.Request) (any, error) { return s.describeCA() }
	return []feature.Route{
		{
			Pattern: "GET " + certs.CAPath, Handle: feature.JSON(show),
			Audience: feature.Everyone, Forwarders: feature.AnyMember,
		},
		{Pattern: "PUT " + domain, Handle: s.changeDomains(addDomain)},
		{Pattern: "DELETE " + domain, Handle: s.changeDomains(removeDomain)},
	}
}

func (s *server) readDomains() ([]string, error) {
	domains, found, err := s.domains.Get(domainsKey)
	if err == nil && !found {
		return defaultDomains, nil
	}
	return domains, err
}

// ingressCAs returns the CA that signs, and then its successor if the cluster CA is being rotated. The earlier one
// signs until it is retired, so that clients have the whole overlap to get the new file.
func (s *server) ingressCAs(domains []string) (all []*tlscert.IngressCA, _ error) {
	parents, err := s.ca.TLSAuthorities()
	if err != nil {
		return nil, err
	}
	for _, parent := range parents {
		ca, err := parent.DeriveIngressCA(domains)
		if err != nil {
			return nil, err
		}
		all = append(all, ca)
	}
	return all, nil
}

func (s *server) describeCA() (view certs.CAView, err error) {
	view.Domains, err = s.readDomains()
	if err != nil {
		return view, err
	}
	all, err := s.ingressCAs(view.Domains)
	for _, ca := range all {
		view.PEM += string(ca.PEM())
	}
	return view, err
}

func (s *server) changeDomains(change func(domains []string, domain string) ([]string, error)) feature.Handler {
	return feature.JSON(func(r *http.Request) (any, error) {
		domain := strings.TrimSuffix(strings.ToLower(r.PathValue("domain")), ".")
		err := s.domains.Update(r.Context(), func(tx *feature.Tx[[]string]) error {
			domains, err := s.readDomains()
			if err != nil {
				return err
			}
			domains, err = change(slices.Clone(domains), domain)
			if err != nil {
				return err
			}
			tx.Put(domainsKey, domains)
			return nil
		})
		if err != nil {
			return nil, err
		}
		return s.describeCA()
	})
}

func addDomain(domains []string, domain string) ([]string, error) {
	at, found := slices.BinarySearch(domains, domain)
	if found {
		return domains, nil
	}
	if err := checkDomain(domain); err != nil {
		return nil, feature.Errorf(http.StatusBadRequest, "domain: got %.300q, %v", domain, err)
	}
	if len(domains) >= maxDomains {
		return nil, feature.Errorf(http.StatusConflict, "the ingress CA already has %d domains: "+
			"replace some of them with their parent domain", maxDomains)
	}
	return slices.Insert(domains, at, domain), nil
}

func checkDomain(domain string) error {
	if len(domain) > maxDomainName || !domainForm.MatchString(domain) {
		return errors.New("expected a DNS name such as corp.example.org, which includes its subdomains")
	}
	for _, reserved := range clusterDomains {
		if strings.HasSuffix("."+domain, "."+reserved) {
			return fmt.Errorf("but the names in %s belong to the cluster's nodes and services", reserved)
		}
	}
	suffix, icann := publicsuffix.PublicSuffix(domain)
	if icann && suffix == domain && !slices.Contains(defaultDomains, domain) {
		return fmt.Errorf("which contains the sites of other organizations: name your own domain in %s", domain)
	}
	return nil
}

func removeDomain(domains []string, domain string) ([]string, error) {
	at, found := slices.BinarySearch(domains, domain)
	if !found {
		return nil, feature.Errorf(http.StatusNotFound, "the ingress CA does not have the domain %.300q", domain)
	}
	if len(domains) == 1 {
		return nil, feature.Errorf(http.StatusConflict, "%s is the ingress CA's last domain: add another first", domain)
	}
	return slices.Delete(domains, at, at+1), nil
}
