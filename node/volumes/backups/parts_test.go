package backups

import (
	"fmt"
	"strings"
	"testing"
)

func partsNamed(names string) (parts []Part) {
	for name := range strings.FieldsSeq(names) {
		parts = append(parts, Part{Service: strings.TrimRight(name, "+"), Index: strings.Count(name, "+")})
	}
	return parts
}

func TestPartsAreMatchedByNameAndThenByKind(t *testing.T) {
	for _, c := range []struct{ archive, targets, want string }{
		{"/a/db /a/@wal", "/b/@wal /b/db", "[{/a/@wal 0} {/a/db 0}] []"},
		{"/a/db+ /a/@wal+", "/a/db /a/@wal", "[{/a/db 1} {/a/@wal 1}] []"},
		{"/a/db /a/db+ /a/@wal", "/a/db+ /a/db", "[{/a/db 1} {/a/db 0}] [{/a/@wal 0}]"},
		{"/a/db /a/@wal", "/a/@wal2 /a/db2", "[{/a/@wal 0} {/a/db 0}] []"},
		{"/a/db /a/@wal", "/a/db /a/@cache", "[{/a/db 0}] [{/a/@wal 0}]"},
		{"/a/@x /a/@y", "/a/@z", "[{/a/@x 0}] [{/a/@y 0}]"},
		{"/a/db /a/@wal", "/a/@cache /a/@wal /a/db", "no separate data"},
		{"/a/db /a/@x /a/@y", "/a/@z", "several volumes"},
	} {
		parts := partsNamed(c.archive)
		matched, unused, err := MatchParts(parts, partsNamed(c.targets))
		for n := 0; n < len(matched) && err == nil; n++ {
			matched[n], err = PartFor(parts, matched[n])
		}
		if got := fmt.Sprint(matched, unused, err); !strings.Contains(got, c.want) {
			t.Errorf("%s into %s: got %s, want %s", c.archive, c.targets, got, c.want)
		}
	}
}
