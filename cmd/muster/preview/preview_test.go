package preview

import (
	"strings"
	"testing"

	"muster/cmd/muster/output"
	"muster/node/frameworks/reach"
)

func TestPrintGroupsAndAbbreviatesNodes(t *testing.T) {
	many := strings.Split("abcdefghijkl", "")
	var got strings.Builder
	Print(&output.Printer{W: &got}, []reach.Effect{
		{Kind: reach.Profile, Name: "p", Lost: many},
		{Kind: reach.Setting, Name: "x", Lost: many, Changed: []string{"z"}},
	})
	const want = "On 12 nodes (a, b, c, d, e, f, g, h, i, j, and 2 more):\n    - profile p\n    - setting x\n" +
		"On 1 node (z):\n    ~ setting x\n"
	if got.String() != want {
		t.Errorf("got %q, want %q", &got, want)
	}
}
