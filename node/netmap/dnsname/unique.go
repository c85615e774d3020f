package dnsname

import (
	"crypto/sha1" //nolint:gosec // Mesos-DNS derives names from it
	"encoding/base32"
	"strings"
)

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
