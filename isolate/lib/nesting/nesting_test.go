package nesting

import (
	"strings"
	"testing"
)

func TestOnlyElementsCountAsLevels(t *testing.T) {
	deepest := strings.Repeat("d/", MaxDepth)
	for name, want := range map[string]error{
		"": nil, deepest: nil, "/" + deepest: nil, "./" + deepest + "/.": nil, deepest + "f": ErrTooDeep,
	} {
		if got := CheckPath(name); got != want {
			t.Errorf("%.10q, %d bytes: got %v, want %v", name, len(name), got, want)
		}
	}
}
