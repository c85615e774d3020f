package encode

import (
	"slices"
	"testing"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// TestSharedResourceListsAreEncodedCorrectly checks the cache of the last encoded resource list. The output must be
// correct whether the previous list was identical, a subslice, or unrelated.
func TestSharedResourceListsAreEncodedCorrectly(t *testing.T) {
	parse := func(text string) []*mesos.Resource {
		s, err := resource.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return s.Proto()
	}
	a, b := parse("cpus:1;mem:64;ports:[1-2]"), parse("cpus:2")
	lists := [][]*mesos.Resource{a, a, a[:2], b, b, nil, b, a}
	each := func(w *Writer, list []*mesos.Resource) { w.Resources(list) }
	var want, got Writer
	want.Array(func() {
		for _, list := range lists {
			each(&want, list)
		}
	})
	indexes := slices.Values([][]int{{0, 1, 2, 3, 4, 5, 6, 7}})
	got.Array(func() { EachRun(&got, indexes, func(w *Writer, i int) { each(w, lists[i]) }) })
	if g, w := slices.Concat(got.Chunks()...), slices.Concat(want.Chunks()...); !slices.Equal(g, w) {
		t.Errorf("got  %s\nwant %s", g, w)
	}
}
