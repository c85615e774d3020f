package apitypes

import "strings"

// FormatZone formats a node's zone label, which is REGION/ZONE, for display. It omits an empty region. The label
// itself must keep the slash, because nodes of different releases compare it.
func FormatZone(label string) string { return strings.TrimPrefix(label, "/") }
