package dnsname

import (
	"slices"
	"strings"
)

// MaxLabel is the maximum length of a label (RFC 1035, section 2.3.4).
const MaxLabel = 63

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
