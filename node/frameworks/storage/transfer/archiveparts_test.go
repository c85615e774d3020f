package transfer

import (
	"fmt"
	"testing"
	"time"

	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func TestOfflineNodeIsBackedUpOnceFromItsCopy(t *testing.T) {
	for failing, want := range map[string]string{"": "[office list office backup]", "office list": "[office list]"} {
		r := newStandbyRig()
		r.failing = failing
		r.s = must(services.New([32]byte{}, r.entries, placementtest.Policy(&placementtest.Cluster{
			Agents: r.policy.Agents, Unresponsive: func() map[string]bool { return map[string]bool{"shop": true} },
		})))
		now := time.Now()
		r.s.Tick(now)
		nextDay := func() []storage.BackupStatus {
			now = now.Add(25 * time.Hour)
			r.s.Tick(now)
			due, _ := r.s.Storage().RunnableBackups()
			return due
		}

		due := nextDay()
		if len(due) != 1 {
			t.Fatalf("no backup runs: %+v", r.s.Storage().Backups())
		}
		r.runBackup(t.Context(), due[0])
		status := r.s.Storage().Backups()[0]
		if got := fmt.Sprint(r.requests); got != want || status.Due != (failing != "") || status.Error != "" {
			t.Errorf("got the requests %s and %+v, want %s", got, status, want)
		}

		r.s.Storage().FinishBackup(now, "/db", 0, protection.BackupResult{Time: due[0].Copies[due[0].Instance].AsOf})
		r.s.Storage().RunnableBackups()
		if len(nextDay()) > 0 || !r.s.Storage().Backups()[0].Offline {
			t.Error("the same data is backed up again")
		}
	}
}
