package netmap

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"muster/node/netmap/dnsname"
)

// Maximum lengths of a DNS label and of a name without its final dot (RFC 1035, section 2.3.4).
const (
	maxLabel = 63
	maxName  = 253
)

// ServiceName returns the name of a service in the map: db.shop.muster for the ID /shop/db.
func ServiceName(id string) string {
	parts := strings.Split(strings.Trim(id, "/"), "/")
	slices.Reverse(parts)
	return strings.Join(parts, ".") + "." + ServiceDomain
}

// IsVIPLabel reports whether a port label with this key requests a virtual IP.
func IsVIPLabel(key string) bool {
	return strings.HasPrefix(key, "VIP") || strings.HasPrefix(key, "vip")
}

// ParseVIPLabel parses the value of a VIP label on a task of the named framework, and returns the service name and the
// virtual port. The value is NAME:PORT, /NAME:PORT or IP:PORT. As in DC/OS, slashes within NAME are dropped, so
// /shop/web:80 becomes shopweb.marathon.l4lb.thisdcos.directory.
func ParseVIPLabel(value, framework string) (name string, port uint16, err error) {
	host, portText, _ := strings.Cut(value, ":")
	number, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || number == 0 {
		return "", 0, fmt.Errorf("%q is not NAME:PORT or IP:PORT with a port from 1 to 65535", value)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		if !ip.IsGlobalUnicast() {
			return "", 0, fmt.Errorf("%q is a loopback, link-local, multicast or unspecified address", host)
		}
		return ip.String(), uint16(number), nil
	}
	name = hostName(host) + "." + hostName(framework) + "." + VIPDomain
	if err := checkName(name); err != nil {
		return "", 0, fmt.Errorf("%q does not give a DNS name: %w", value, err)
	}
	return name, uint16(number), nil
}

// hostName converts text to lower case, replaces underscores by hyphens, and drops the other characters that a host
// name cannot contain.
func hostName(text string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c == '_':
			return '-'
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '-', c == '.':
			return c
		}
		return -1
	}, strings.ToLower(text))
}

func checkName(name string) error {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > maxLabel {
			return fmt.Errorf("each part between dots must have 1 to %d characters", maxLabel)
		}
	}
	if len(name) > maxName {
		return errors.New("the name is too long")
	}
	return nil
}

// AliasNames returns the full DNS names of a service's aliases: my_db.shop.muster for the alias my_db of /shop/db.
func (s *Service) AliasNames() (names []string) {
	for _, alias := range s.Aliases {
		names = append(names, ServiceName(path.Join(path.Dir(s.ID), alias)))
	}
	return names
}

// MesosNames returns a service's names relative to marathon.mesos: web-shop and web.shop for /shop/web.
func (s *Service) MesosNames() []string {
	if s.ID == "" {
		return nil
	}
	name := strings.TrimSuffix(ServiceName(s.ID), "."+ServiceDomain)
	return slices.Compact([]string{dnsname.SanitizeLabel(name), dnsname.SanitizeName(name)})
}
