package record

import (
	"crypto/sha1" //nolint:gosec // Mesos-DNS derives names from it
	"encoding/base32"
	"slices"
	"strings"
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
	MaxLabel = 63
	maxName  = 254
)

// SanitizeLabel converts any text to one label of a host name: at most 63 lower-case letters, digits and hyphens. The
// result may be empty.
func SanitizeLabel(text string) string {
	text = strings.Map(func(c rune) rune {
		switch {
		case c >= 'A' && c <= 'Z':
			return c - 'A' + 'a'
		case c >= 'a' && c <= 'z' || c >= '0' && c <= '9':
			return c
		case c == '-' || c == '.' || c == '_':
			return '-'
		}
		return -1
	}, text)
	text = strings.TrimLeft(text, "-")
	return strings.TrimRight(text[:min(len(text), MaxLabel)], "-")
}

// SanitizeName applies SanitizeLabel to each dot-separated part of a text and omits the parts that become empty.
func SanitizeName(text string) string {
	parts := strings.Split(text, ".")
	for i, p := range parts {
		parts[i] = SanitizeLabel(p)
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ".")
}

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
	agent := SanitizeLabel(agentID[strings.LastIndexByte(agentID, '-')+1:])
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
