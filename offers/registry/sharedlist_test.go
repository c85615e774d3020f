package registry

import (
	"slices"
	"testing"
)

func TestSharedListIsReplacedOnlyAfterChanges(t *testing.T) {
	m := newSortedMap[int]()
	m.put("b", 1)
	for _, change := range []func(){func() { m.put("a", 2) }, func() { m.put("b", 3) }, func() { m.delete("a") }} {
		earlier, want := m.sharedList(), m.list()
		if &m.sharedList()[0] != &earlier[0] {
			t.Error("an unchanged list was copied")
		}
		change()
		if !slices.Equal(earlier, want) || !slices.Equal(m.sharedList(), m.list()) {
			t.Errorf("the lists before and after a change are %v and %v, want %v and %v", earlier, m.sharedList(), want, m.list())
		}
	}
}
