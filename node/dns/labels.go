package dns

import (
	"crypto/sha1" //nolint:gosec // Mesos-DNS derives names from it
	"encoding/base32"
	"slices"
	"strconv"
	"strings"
)

// Zone is the DNS zone that contains all of the cluster's names.
const Zone = "mesos."

// Maximum lengths in characters (RFC 1035, section 2.3.4). The length of a name includes its final dot.
const (
	maxLabel = 63
	maxName  = 254
)

// Framework names of the built-in schedulers.
const (
	ServicesFramework = "marathon"
	jobsFramework     = "metronome"
)

// ServiceName returns the DNS name of a service or pod: web-shop.marathon.mesos for the ID /shop/web. If that would
// have to be truncated, it returns the equivalent name with dots, web.shop.marathon.mesos.
func ServiceName(id string) string {
	parts := strings.Split(strings.Trim(id, "/"), "/")
	slices.Reverse(parts)
	name, suffix := strings.Join(parts, "."), "."+ServicesFramework+"."+Zone
	if len(name) <= maxLabel || !isValidName(dotted(name)+suffix) {
		name = label(name)
	}
	return strings.TrimSuffix(dotted(name)+suffix, ".")
}

// InstanceName returns the DNS name of one instance of a service or pod: 0.db-shop.marathon.mesos for index 0 of
// /shop/db.
func InstanceName(id string, index int) string { return strconv.Itoa(index) + "." + ServiceName(id) }

// label converts any text to one label of a host name: at most 63 lower-case letters, digits and hyphens. The result
// may be empty.
func label(text string) string {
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
	return strings.TrimRight(text[:min(len(text), maxLabel)], "-")
}

// dotted applies label to each dot-separated part of a text and omits the parts that become empty.
func dotted(text string) string {
	parts := strings.Split(text, ".")
	for i, p := range parts {
		parts[i] = label(p)
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ".")
}

// isValidName reports whether a name with its final dot fits into a DNS message.
func isValidName(name string) bool {
	for part := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		if part == "" || len(part) > maxLabel {
			return false
		}
	}
	return len(name) <= maxName
}

// minUniquePrefix is the minimum number of characters of a name's last label that uniqueName keeps.
const minUniquePrefix = maxLabel - len("-jhy6r-") - maxLabel/2

// uniqueName returns a name that identifies one task among those with the same name: web-jhy6r-s12 for a task named web
// on the agent whose ID ends in S12. If necessary, it shortens the name's last label so that the suffix fits.
func uniqueName(name, taskID, agentID string) string {
	agent := label(agentID[strings.LastIndexByte(agentID, '-')+1:])
	suffix := "-" + hash(taskID) + "-" + agent[:min(len(agent), maxLabel/2)]
	last := strings.LastIndexByte(name, '.') + 1
	return name[:min(len(name), last+maxLabel-len(suffix))] + suffix
}

var zbase32 = base32.NewEncoding("ybndrfg8ejkmcpqxot1uwisza345h769").WithPadding(base32.NoPadding)

func hash(taskID string) string {
	sum := sha1.Sum([]byte(taskID)) //nolint:gosec // as above
	return zbase32.EncodeToString(sum[:])[:5]
}

// canonical returns the key under which Records stores a queried name. As in Mesos-DNS, "*" labels are ignored unless
// they come first.
func canonical(name string) string {
	name = strings.ToLower(strings.TrimSuffix(name, ".")) + "."
	for strings.Contains(name, ".*.") {
		name = strings.ReplaceAll(name, ".*.", ".")
	}
	return name
}
