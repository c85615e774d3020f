package tree

import (
	"cmp"
	"strings"
)

// ComparePaths compares two paths by the order in which Walk visits them.
func ComparePaths(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == Root:
		return -1
	case b == Root:
		return 1
	}
	for n := range min(len(a), len(b)) {
		switch {
		case a[n] == b[n]:
		case a[n] == '/':
			return -1
		case b[n] == '/':
			return 1
		default:
			return cmp.Compare(a[n], b[n])
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Contains reports whether a path is below the directory dir.
func Contains(dir, path string) bool {
	rest, found := strings.CutPrefix(path, dir)
	return dir == Root && path != Root || found && strings.HasPrefix(rest, "/")
}
