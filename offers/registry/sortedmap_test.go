package registry

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestSortedMapMatchesPlainMap(t *testing.T) {
	random, m, plain := rand.New(rand.NewPCG(1, 2)), newSortedMap[int](), map[string]int{}
	for i := range 1000 {
		clone, list, before := m.clone(), m.list(), sorted(plain)
		key := strconv.Itoa(random.IntN(20))
		if random.IntN(3) == 0 {
			m.delete(key)
			delete(plain, key)
		} else {
			m.put(key, i)
			plain[key] = i
		}
		want := sorted(plain)
		if !slices.Equal(m.list(), want) || !slices.Equal(slices.Collect(m.all), want) || m.get(key) != plain[key] {
			t.Fatalf("step %d: got %v, want %v", i, m, plain)
		}
		if !slices.Equal(clone.list(), before) || !slices.Equal(list, before) {
			t.Fatalf("step %d changed an earlier clone or list", i)
		}
	}
}

func TestCloneDoesNotShareStores(t *testing.T) {
	s := NewState()
	s.replaceEntries([]*Entry{{Store: new("s"), Key: new("k"), Value: []byte("v")}})
	clone := s.Clone()
	s.replaceEntries([]*Entry{{Store: new("s"), Key: new("k")}})
	if len(s.entries) != 0 || string(clone.Entry("s", "k")) != "v" {
		t.Errorf("after a deletion, the state has %v and its clone has %v", s.entries, clone.entries)
	}
}

func TestStoreBytesFollowsChanges(t *testing.T) {
	s := NewState()
	for _, step := range []struct {
		key   string
		value []byte
		want  int64
	}{{"a", []byte("123"), 4}, {"b", []byte{}, 5}, {"a", []byte("1"), 3}, {"c", nil, 3}, {"a", nil, 1}, {"b", nil, 0}} {
		clone, before := s.Clone(), s.StoreBytes()["s"]
		s.replaceEntries([]*Entry{{Store: new("s"), Key: &step.key, Value: step.value}})
		if s.StoreBytes()["s"] != step.want || clone.StoreBytes()["s"] != before {
			t.Errorf("%v: the state has %v and its clone has %v", step, s.StoreBytes(), clone.StoreBytes())
		}
	}
}
