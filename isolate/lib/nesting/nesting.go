package nesting

import (
	"fmt"
	"path"
	"strings"
)

// MaxDepth is the maximum number of elements in a path.
const MaxDepth = 512

// ErrTooDeep indicates that a path has more than MaxDepth elements.
var ErrTooDeep = fmt.Errorf("directories are nested more than %d levels deep", MaxDepth)

// CheckPath returns ErrTooDeep if a slash-separated path has more than MaxDepth elements after cleaning.
func CheckPath(name string) error {
	if strings.Count(strings.TrimPrefix(path.Clean(name), "/"), "/") >= MaxDepth {
		return ErrTooDeep
	}
	return nil
}
