package replica

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"
)

func TestLargeTableBehavesLikeEntries(t *testing.T) {
	const keys = 4 * numBuckets * maxLeafSize
	r, table, want := rand.New(rand.NewPCG(1, 1)), &Table{}, Entries{}
	for step := range 30 {
		changes, deletions := Entries{}, r.IntN(4)
		for range 1 << r.IntN(14) {
			key := strconv.Itoa(r.IntN(keys))
			changes[key] = nil
			if r.IntN(3) >= deletions {
				changes[key] = fmt.Append(nil, r.IntN(2))
			}
		}
		old, before := table, maps.Clone(want)
		table = table.WithChanges(changes)
		maps.Copy(want, changes)
		maps.DeleteFunc(want, func(_ string, value json.RawMessage) bool { return value == nil })
		var part Part
		difference := Entries{}
		for key := range before {
			difference[key] = nil
		}
		for key, value := range want {
			part = append(part, NewEntry(key, value))
			difference[key] = value
			if bytes.Equal(value, before[key]) {
				delete(difference, key)
			}
		}
		if !reflect.DeepEqual(table.UpdateFromDigests(old.Digests()), part.UpdateFromDigests(old.Digests())) {
			t.Fatalf("step %d: the digests are wrong", step)
		}
		if table.Len() != len(want) || !reflect.DeepEqual(table.UpdateSince(old).Entries, difference) {
			t.Fatalf("step %d: the size or the difference from the previous version is wrong", step)
		}
	}
}
