package companion

import "testing"

func TestOnlyThePredecessorIsReplaced(t *testing.T) {
	dir := t.TempDir()
	start := func() *Process {
		_, p, err := Attach(t.Context(), dir, "test")
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Ready(); err != nil {
			t.Fatal(err)
		}
		return p
	}

	first := start()
	second := start()
	if !first.IsReplaced() || second.IsReplaced() {
		t.Errorf("IsReplaced is %t for the first process, and %t for the second", first.IsReplaced(), second.IsReplaced())
	}
}
