package protection

import (
	"fmt"
	"slices"
	"testing"
)

func TestQueueRunsEveryBackupWithinTheLimits(t *testing.T) {
	for _, c := range []struct{ sites, stores, atOnce int }{{1, 1, 8}, {1, 3, 8}, {50, 1, 32}, {50, 3, 96}} {
		var q BackupQueue
		var all []QueuedBackup
		for n := range 200 {
			all = append(all, QueuedBackup{Index: n, Site: fmt.Sprint(n % c.sites), Store: fmt.Sprint(n % c.stores)})
		}
		done, most := map[int]bool{}, 0
		for step := range all {
			if step%70 == 0 {
				q.Refill(slices.Clone(all))
			}
			var running []int
			q.Advance(func(b QueuedBackup) bool {
				if slices.Contains(running, b.Index) {
					t.Fatalf("%+v: backup %d runs twice", c, b.Index)
				} else if !done[b.Index] {
					running = append(running, b.Index)
				}
				return !done[b.Index]
			})
			done[running[0]], most = true, max(most, len(running))
		}
		if most != c.atOnce {
			t.Errorf("%+v: %d ran at once", c, most)
		}
	}
}
