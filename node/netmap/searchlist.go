package netmap

import (
	"slices"
	"strconv"
	"strings"
)

// A resolver with a high ndots option, as in every Kubernetes pod, appends its search domains even to full names. It
// tries example.com.muster before example.com. A partial map must deny such names without a voter.

// commonTLDs is part of the protocol. A label must not be added, because a leader of the previous release would not report its use.
var commonTLDs = strings.Fields(`com net org edu gov mil int info biz app dev cloud tech xyz aws goog arpa
	local localdomain lan home corp internal intranet private box test example muster mesos directory`)

// IsCommonTLD reports whether a label is a widely used top-level domain, or could be that of a country.
func IsCommonTLD(label string) bool { return len(label) == 2 || slices.Contains(commonTLDs, label) }

// RulesOut reports whether a name in ServiceDomain lies in a domain, such as com.muster, that is known to be empty.
func (s *Scope) RulesOut(name string) bool {
	first, domain, _ := strings.Cut(FoldName(name), ".")
	if _, err := strconv.Atoi(first); err == nil { // may be an instance, which exists only if its service does
		_, domain, _ = strings.Cut(domain, ".")
	}
	for domain != "" {
		label, parent, _ := strings.Cut(domain, ".")
		if used, known := s.TLDs[parent]; known && IsCommonTLD(label) && !slices.Contains(used, label) {
			return true
		}
		domain = parent
	}
	return false
}

// MayBeHost reports whether a node that the map lacks may have a host name.
func (s *Scope) MayBeHost(name string) bool {
	if s.HostLabels > 0 && CountLabels(name) > s.HostLabels {
		return false
	}
	return slices.Contains(s.HostDomains, HostDomain(name)) || slices.Contains(s.HostDomains, AnyDomain)
}

// CountLabels returns the number of labels in a DNS name.
func CountLabels(name string) int { return strings.Count(FoldName(name), ".") + 1 }
