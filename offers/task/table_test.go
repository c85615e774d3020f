package task

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

func TestTableBehavesLikeMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table Table
		want := map[string]*Task{}
		for range rapid.IntRange(0, 300).Draw(t, "changes") {
			id := fmt.Sprint("t", rapid.IntRange(0, 40).Draw(t, "id"))
			switch rapid.SampledFrom([]string{"put", "put", "remove", "remove another"}).Draw(t, "change") {
			case "put":
				want[id] = &Task{ID: id}
				table.Put(want[id])
			case "remove":
				if own := want[id]; own != nil {
					table.Remove(own)
					delete(want, id)
				}
			case "remove another":
				table.Remove(&Task{ID: id})
			}
			checkTable(t, &table, want)
		}
	})
}

func checkTable(t *rapid.T, table *Table, want map[string]*Task) {
	if table.Len() != len(want) {
		t.Fatalf("%d tasks, want %d", table.Len(), len(want))
	}
	for i := range 41 {
		id := fmt.Sprint("t", i)
		if got := table.Get(id); got != want[id] {
			t.Fatalf("%s is %p, want %p", id, got, want[id])
		}
	}
	list := table.Sorted()
	if len(list) != len(want) {
		t.Fatalf("the table lists %d tasks, want %d", len(list), len(want))
	}
	for i, x := range list {
		if want[x.ID] != x || i > 0 && list[i-1].ID >= x.ID {
			t.Fatalf("task %s at position %d is unexpected or out of order", x.ID, i)
		}
	}
}
