package output

import (
	"strings"
	"testing"
)

func TestAbridgeCountsTheRestOfALongList(t *testing.T) {
	for items, want := range map[string]string{
		"": "", "ab": "a, b", "abcdefghij": "a, b, c, d, e, f, g, h, i, j",
		"abcdefghijkl": "a, b, c, d, e, f, g, h, i, j, and 2 more",
	} {
		if got := JoinTruncated(strings.Split(items, ""), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestCountUsesTheSingularOnlyForOne(t *testing.T) {
	for n, want := range []string{"0 nodes", "1 node", "2 nodes"} {
		if got := Count(n, "node"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
