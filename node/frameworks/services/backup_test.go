package services

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func TestScheduledBackupSurvivesFailoversAndRunsOnce(t *testing.T) {
	fields, err := definition.Parse([]byte(`{"id":"/db","cmd":"serve","backup":{"schedule":"0 3 * * *","to":"/backups"},
		"container":{"volumes":[{"containerPath":"data","persistent":{"size":8}}]}}`))
	if err != nil {
		t.Fatal(err)
	}
	a, err := fields.New()
	if err != nil {
		t.Fatal(err)
	}
	i := &Instance{
		Service: "/db", Task: placement.TaskID(placement.InstanceID("/db", "00000000-0000-4000-8000-000000000000"), 1),
		Dormant: true, Role: a.Role, Volumes: []placement.Volume{{Path: "data", ID: "v"}},
	}
	entries := map[string][]byte{}
	for key, value := range map[string]any{serviceKeys + "/db": serviceRecord{App: a, Same: true}, instanceKey(i): i} {
		if entries[key], err = json.Marshal(value); err != nil {
			t.Fatal(err)
		}
	}
	var s *Scheduler
	now := time.Date(2026, 1, 1, 2, 0, 0, 0, time.UTC)
	// advance stores the scheduler's writes, lets time pass, and returns the state of the backup.
	advance := func(by time.Duration, failover bool) storage.BackupStatus {
		t.Helper()
		if s != nil {
			writes, _, _ := s.TakeOutput()
			for _, e := range writes {
				entries[e.GetKey()] = e.GetValue()
			}
		}
		if failover {
			if s, err = New([32]byte{}, entries, placementtest.EmptyPolicy()); err != nil {
				t.Fatal(err)
			}
		}
		now = now.Add(by)
		s.Tick(now)
		return s.Storage().Backups()[0]
	}
	if b := advance(0, true); b.Due || !b.Next.Equal(now.Add(time.Hour)) {
		t.Fatalf("at 2:00: got %+v, want the next backup at 3:00", b)
	}
	if !advance(time.Hour, false).Due || !advance(time.Minute, true).Due {
		t.Fatal("the backup is not due at 3:00, or not after a failover")
	}
	s.Storage().FinishBackup(now, "/db", 0, protection.BackupResult{Time: now, Location: "first"})
	if b := advance(-10*time.Minute, true); b.Due || advance(time.Hour, false).Due {
		t.Fatal("the backup is repeated after the clock was set back")
	}
	if !advance(72*time.Hour, true).Due {
		t.Fatal("no backup is due after three days without a leader")
	}
	s.Storage().FinishBackup(now, "/db", 0, protection.BackupResult{Error: "disk full"})
	if b := advance(time.Minute, true); !b.Due || b.Error != "disk full" || b.Location != "first" {
		t.Errorf("after a failure: got %+v, want it due, with the error and the last successful backup", b)
	}
}

func TestBackupResultsHaveTheirOwnEntries(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b c d e")
	w.createBackedUp("global", "wait")
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
	w.steps("offer a,b,c,d,e"+moveResources, "is db#1 RUNNING")
	last := ""
	for _, location := range []string{"first", "second"} {
		w.steps("wait 61s")
		if due, _ := w.s.Storage().RunnableBackups(); len(due) != 1 || due[0].Location != last {
			t.Fatalf("got the backups %+v, want one after %q", due, last)
		}
		w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{Location: location})
		if writes, _, _ := w.s.TakeOutput(); len(writes) != 1 || writes[0].GetKey() != "result/0/db" {
			t.Errorf("got the writes %v, want only the result", writes)
		}
		last = location
	}
}

func TestSlowRoundOfBackupsStarvesNoInstance(t *testing.T) {
	w := moveWorld{newWorld(t)}
	hosts, sites := strings.Fields("a b c d e f g h i j"), map[string]string{}
	w.cluster.Sites = func() map[string]string { return sites }
	w.steps("nodes " + strings.Join(hosts, " "))
	w.createBackedUp("global", "wait")
	w.steps("offer a" + moveResources)
	if len(w.s.services["/db"].global.waiting) != len(hosts) {
		t.Error("a node stopped waiting after its launch was refused")
	}
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
	for n, host := range hosts {
		sites["agent-"+host] = "shared"
		w.steps("offer "+host+moveResources, fmt.Sprintf("is db#%d RUNNING", n+1))
	}
	done := map[int]bool{}
	for range hosts {
		w.steps("wait 61s")
		due, _ := w.s.Storage().RunnableBackups()
		w.s.Storage().FinishBackup(w.now, "/db", due[0].Index, protection.BackupResult{Time: w.now})
		w.s.Storage().RunnableBackups()
		done[due[0].Index] = true
	}
	if len(done) != len(hosts) {
		t.Errorf("only the instances %v were backed up", done)
	}
}
