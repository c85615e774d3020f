package record

import (
	"crypto/sha1" //nolint:gosec // Mesos-DNS derives names from it
	"encoding/base32"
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

// UniqueName returns a DNS name that distinguishes a task from other tasks with the same name. For example, a task
// named "web" on an agent whose ID ends in S12 may be called web-jhy6r-s12. If necessary, the last label is truncated
// so that the suffix fits.
func UniqueName(name, taskID, agentID string) string {
	agent := dnsname.SanitizeLabel(agentID[strings.LastIndexByte(agentID, '-')+1:])
	suffix := "-" + Hash(taskID) + "-" + agent[:min(len(agent), MaxLabel/2)]
	last := strings.LastIndexByte(name, '.') + 1
	return name[:min(len(name), last+MaxLabel-len(suffix))] + suffix
}

var zbase32 = base32.NewEncoding("ybndrfg8ejkmcpqxot1uwisza345h769").WithPadding(base32.NoPadding)

// Hash returns the five-character hash that UniqueName appends to a task's name.
func Hash(taskID string) string {
	sum := sha1.Sum([]byte(taskID)) //nolint:gosec // as above
	return zbase32.EncodeToString(sum[:])[:5]
}

// Canonical normalizes a queried name for lookup. As in Mesos-DNS, a "*" label is dropped unless it is the first label.
func Canonical(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, ".")) + "."
	for strings.Contains(name, ".*.") {
		name = strings.ReplaceAll(name, ".*.", ".")
	}
	return name
}
