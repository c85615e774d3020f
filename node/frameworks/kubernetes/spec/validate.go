package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"

	"muster/offers/extension/pool"
	"muster/offers/resource"
)

const (
	maxNodes       = 5000 // the most that Kubernetes supports
	maxIdleSeconds = 365 * 24 * 3600
)

var (
	namePattern     = regexp.MustCompile(`^[a-z]([a-z0-9-]*[a-z0-9])?$`)
	versionPattern  = regexp.MustCompile(`(?::v|^v?)1\.([0-9]{2,3})\.[^/]*$`)
	registryPattern = regexp.MustCompile(`^(\*|[a-z0-9][a-z0-9.-]*(:[0-9]+)?)$`)
)

// Default returns a cluster in which every field except the images has its default value.
func Default() Cluster {
	return Cluster{
		Name: "default", Role: "kubernetes", Members: 1, MinNodes: 1, NodeIdleSeconds: 300, ServiceCIDR: "10.96.0.0/16",
		Baseline: true,
	}
}

// ValidateName checks the name of a cluster.
func ValidateName(name string) error {
	if len(name) > 32 || !namePattern.MatchString(name) {
		return fmt.Errorf("name: got %.80q, expected up to 32 lower case letters, digits and inner hyphens, "+
			"starting with a letter", name)
	}
	return nil
}

// Validate checks the fields. The syntax of Image is checked as part of the control plane's services.
func (c Cluster) Validate() error {
	if err := ValidateName(c.Name); err != nil {
		return err
	}
	if err := resource.ValidateRole(c.Role); err != nil {
		return fmt.Errorf("role: %w", err)
	}
	if err := pool.Selector(c.Pools).Validate(); err != nil {
		return fmt.Errorf("pools: %w", err)
	}
	switch {
	case c.Role == "*":
		return fmt.Errorf("role: got %q, expected a role that can reserve resources", c.Role)
	case c.Members != 1 && c.Members != 3:
		return fmt.Errorf("members: got %d, expected 1 or 3", c.Members)
	case c.MinNodes < 0 || c.MinNodes > maxNodes:
		return fmt.Errorf("minNodes: got %d, expected 0 to %d", c.MinNodes, maxNodes)
	case c.NodeIdleSeconds < 1 || c.NodeIdleSeconds > maxIdleSeconds:
		return fmt.Errorf("nodeIdleSeconds: got %v, expected 1 to %d", c.NodeIdleSeconds, maxIdleSeconds)
	case c.PublishedPort < 0 || c.PublishedPort > 65535:
		return fmt.Errorf("publishedPort: got %d, expected 1 to 65535, or 0 for none", c.PublishedPort)
	}
	if p := c.ServiceRange(); !p.Addr().Is4() || !p.Addr().IsGlobalUnicast() || p != p.Masked() ||
		p.Bits() < 12 || p.Bits() > 27 {
		return fmt.Errorf("serviceCIDR: got %.80q, expected an IPv4 network of size /12 to /27", c.ServiceCIDR)
	}
	if err := ValidateUpgrade(c.NodeImage, c.Image); err != nil {
		return fmt.Errorf("image: %w", err)
	}
	return cmp.Or(validateMirrors(c.RegistryMirrors), validateExpose(c.Expose), validateNamespaces(c.Namespaces))
}

// ValidateUpgrade enforces Kubernetes's version skew policy if both arguments have a MinorVersion.
func ValidateUpgrade(running, next string) error {
	from, to := MinorVersion(running), MinorVersion(next)
	switch {
	case from == 0 || to == 0:
	case to < from:
		return fmt.Errorf("got Kubernetes 1.%d, expected 1.%d or 1.%d: Kubernetes cannot return to an earlier minor "+
			"version", to, from, from+1)
	case to > from+1:
		return fmt.Errorf("got Kubernetes 1.%d, expected 1.%d or 1.%d: Kubernetes cannot skip a minor version: "+
			"upgrade to each one in turn, starting with --version 1.%[3]d.PATCH", to, from, from+1)
	}
	return nil
}

// MinorVersion returns 34 for the version 1.34.3 or v1.34.3, or for an image whose tag begins with the latter. It
// returns 0 for any other text.
func MinorVersion(text string) (minor int) {
	if match := versionPattern.FindStringSubmatch(text); match != nil {
		minor, _ = strconv.Atoi(match[1]) // the pattern admits only small numbers
	}
	return minor
}

// ServiceRange returns ServiceCIDR, or the zero Prefix if it is invalid.
func (c Cluster) ServiceRange() netip.Prefix {
	p, _ := netip.ParsePrefix(c.ServiceCIDR)
	return p
}

func validateMirrors(mirrors map[string]string) error {
	for _, host := range slices.Sorted(maps.Keys(mirrors)) {
		if len(host) > 255 || !registryPattern.MatchString(host) {
			return fmt.Errorf("registryMirrors: got %.80q, expected the host name of an image registry, or *", host)
		}
		u, err := url.Parse(mirrors[host])
		switch {
		case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
			return fmt.Errorf("registryMirrors[%s]: got %.80q, expected an http or https URL", host, mirrors[host])
		case u.User != nil:
			return fmt.Errorf("registryMirrors[%s]: got %.80q, expected a URL without credentials", host, u.Redacted())
		}
	}
	return nil
}
