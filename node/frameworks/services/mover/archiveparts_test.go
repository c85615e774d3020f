package mover

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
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
		nextDay := func() []services.BackupStatus {
			now = now.Add(25 * time.Hour)
			r.s.Tick(now)
			due, _ := r.s.RunnableBackups()
			return due
		}

		due := nextDay()
		if len(due) != 1 {
			t.Fatalf("no backup runs: %+v", r.s.Backups())
		}
		r.runBackup(t.Context(), due[0])
		status := r.s.Backups()[0]
		if got := fmt.Sprint(r.requests); got != want || status.Due != (failing != "") || status.Error != "" {
			t.Errorf("got the requests %s and %+v, want %s", got, status, want)
		}

		r.s.FinishBackup(now, "/db", 0, protection.BackupResult{Time: due[0].Copies[due[0].Instance].AsOf})
		r.s.RunnableBackups()
		if len(nextDay()) > 0 || !r.s.Backups()[0].Offline {
			t.Error("the same data is backed up again")
		}
	}
}

func TestUploadReachesEachWaitingRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Config{})
		ids := []string{"fails", "a", "b", "has its data"}
		for _, id := range ids {
			w.jobs[id] = &job{uploads: make(chan io.ReadCloser)}
		}
		received := make(chan string)
		go func() { (<-w.job("fails").uploads).Close() }()
		for _, id := range ids[1:3] {
			go func() { received <- string(must(io.ReadAll(<-w.job(id).uploads))) }()
		}
		if err := w.Upload(ids, strings.NewReader("archive")); err != nil {
			t.Fatal(err)
		}
		if got := <-received + " " + <-received; got != "archive archive" {
			t.Errorf("got %q", got)
		}
	})
}
