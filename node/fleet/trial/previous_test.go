package trial

import (
	"cmp"
	"io"
	"os"
	"strings"
	"testing"
)

func TestPreviousBinaryOutlastsUpgradeAndFailedRollback(t *testing.T) {
	s := store(t.TempDir())
	first, firstErr := s.addBinary(strings.NewReader("first"))
	second, secondErr := s.addBinary(strings.NewReader("second"))
	d := &Daemon{store: s, self: handover{OnTrial: true, OperationKind: 40}}
	for _, step := range [][2]string{{first, second}, {second, first}} {
		d.state.Binary = step[0]
		d.change.Store(&staged{Kind: Binary, Binary: step[1]})
		if err := cmp.Or(firstErr, secondErr, d.KeepPrevious(), s.prune(second)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := d.OpenPrevious(41); err == nil {
		t.Error("opened a binary that cannot read the replicated state")
	}
	f, err := d.OpenPrevious(40)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(f)
	if err := cmp.Or(err, f.Close(), os.Truncate(s.path(binaryPrefix+first), 1)); err != nil || string(got) != "first" {
		t.Fatalf("got %q, %v", got, err)
	}
	if _, err := d.OpenPrevious(40); err == nil {
		t.Error("opened a damaged binary")
	}
}
