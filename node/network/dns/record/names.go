package record

import (
	"strings"

	"muster/node/netmap/dnsname"
)

const (
	// Zone is the DNS zone that contains the names of Mesos-DNS.
	Zone = "mesos."
	// NameServer is the name in the NS record of the cluster's zones. It resolves to the node that is queried.
	NameServer = "ns1." + Zone
	// ServicesFramework is the framework name of the built-in scheduler for services.
	ServicesFramework = "marathon"
)

// Maximum lengths in characters (RFC 1035, section 2.3.4). The length of a name includes its final dot.
const (
	MaxLabel = dnsname.MaxLabel
	maxName  = 254
)

// IsValidName reports whether a name with its final dot fits into a DNS message.
func IsValidName(name string) bool {
	for part := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		if part == "" || len(part) > MaxLabel {
			return false
		}
	}
	return len(name) <= maxName
}

// MinUniquePrefix is the minimum length to which UniqueName truncates the last label of a task's name.
const MinUniquePrefix = MaxLabel - len("-jhy6r-") - MaxLabel/2

// UniqueName is dnsname.UniqueName.
func UniqueName(name, taskID, agentID string) string {
	return dnsname.UniqueName(name, taskID, agentID)
}

// Hash is dnsname.Hash.
func Hash(taskID string) string { return dnsname.Hash(taskID) }

// Canonical normalizes a queried name for lookup. As in Mesos-DNS, a "*" label is dropped unless it is the first label.
func Canonical(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, ".")) + "."
	for strings.Contains(name, ".*.") {
		name = strings.ReplaceAll(name, ".*.", ".")
	}
	return name
}
