package services

import "strings"

// maxGroupPath limits the length of a group's ID in the tree, and so the tree's depth. Valid IDs are shorter, but
// earlier releases stored IDs of any length.
const maxGroupPath = 255

// Parent returns the ID of the group that contains a service or group. The parent of "/" is "/".
// An overlong ID belongs to its deepest ancestor of at most maxGroupPath bytes.
func Parent(id string) string {
	at := strings.LastIndex(id[:min(len(id), maxGroupPath+1)], "/")
	if at <= 0 {
		return "/"
	}
	return id[:at]
}
