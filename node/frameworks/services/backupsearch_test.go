package services

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
	"muster/offers/extension/pool"
	"muster/offers/mesos"
)

func (w moveWorld) createBackedUp(mode, onLoss string) {
	w.steps(`run :: {"id":"/db","cmd":"serve","mode":"` + mode + `",
		"backup":{"schedule":"* * * * *","to":"/backups","onLoss":"` + onLoss + `"},
		"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`)
}

func inRebuiltCluster(t *testing.T, onLoss string, test func(moveWorld)) {
	for _, mode := range []string{"replicated", "global"} {
		t.Run(mode, func(t *testing.T) {
			w := moveWorld{newWorld(t)}
			w.steps("nodes b")
			w.members[0].Info.Hostname = new("a")
			w.createBackedUp(mode, onLoss)
			outdated := w.s.Storage().BackupSearches()[0]
			outdated.Backup.To = "/elsewhere"
			w.s.Storage().FinishBackupSearch(w.now, outdated, nil)
			w.steps("lead")
			w.wantStart("b:a", false)
			w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "a"}, {Node: "a"}})
			w.wantStart("b:a", false)
			w.steps("lead")
			test(w)
		})
	}
}

func TestNewServiceWithBackupsWaitsForARestore(t *testing.T) {
	inRebuiltCluster(t, "", func(w moveWorld) {
		if w.s.App("/db").IsGlobal() {
			return // the machine that restore builds has another host name
		}
		w.restore("b")
		w.wantStart("b:a", false)
		w.finishRestoreOfLost()
	})
}

func TestNewServiceWithBackupsFollowsOnLoss(t *testing.T) {
	inRebuiltCluster(t, "restore", moveWorld.finishRestoreOfLost)
}

func TestNewServiceWithBackupsStartsEmptyAfterAWipe(t *testing.T) {
	inRebuiltCluster(t, "", func(w moveWorld) {
		w.must(w.s.Storage().WipeVolumes(w.now, w.s.Storage().Backups()[0].Instance, nil))
		if w.wantStart("b:a", true); len(w.s.Storage().Volumes(nil)) != 1 {
			w.t.Errorf("got %+v, want only the new volume", w.s.Storage().Volumes(nil))
		}
	})
}

func TestServiceThatWasWipedIgnoresItsBackups(t *testing.T) {
	w := newBackedUpWorld(t, "replicated", "")
	_, err := w.s.Deploy(w.now, Update{Services: Change{"/db": nil}, Force: true})
	w.must(err)
	w.steps("is db#1 KILLED", "lead")
	w.createBackedUp("replicated", "")
	w.wantStart("a", true)

	delete(w.entries, "result/0/db") // it is deleted again before its first backup
	w.steps("lead", "stop /db force", "is db#2 KILLED", "lead")
	w.createBackedUp("replicated", "")
	w.wantStart("a", true)
}

// A service that is newer than the recovered state may still run on a node that has not reported yet.
func TestBackupSearchWaitsForTheNodesAfterARecovery(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes b")
	w.recoverState()
	w.createBackedUp("replicated", "restore")
	if w.steps("wait 1s"); len(w.s.Storage().BackupSearches()) > 0 {
		t.Error("the search has started before unknown nodes could report")
	}
	if w.steps("wait 1m", "wait 1s"); len(w.s.Storage().BackupSearches()) != 1 {
		t.Error("the search has not started after the discovery period")
	}
}

func TestFoundBackupsAreNotRestoredUntilTheNodesHaveReported(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes b")
		w.createBackedUp(mode, "restore")
		w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "b"}})
		w.recoverState()
		if w.steps("wait 1s", "offer b"+moveResources); len(w.s.Storage().Moves()) > 0 {
			t.Errorf("%s: a restore has started, although another node may run the instance", mode)
		}
		if w.wantStart("b", false); len(w.s.Storage().Moves()) != 1 {
			t.Errorf("%s: got the moves %+v, want the restore", mode, w.s.Storage().Moves())
		}
	}
}

func TestServiceThatWasWipedIgnoresItsManualBackups(t *testing.T) {
	for _, deletion := range [][]string{{"stop /db force", "is db#1 KILLED"}, {"is db#1 FAILED", "stop /db force"}} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes a")
		w.createBackedUp("replicated", "")
		w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
		w.steps("offer a"+moveResources, "is db#1 RUNNING", deletion[0], deletion[1], "lead")
		w.createBackedUp("replicated", "")
		w.wantStart("a", true)
	}
}

func TestServiceThatWasDeletedBeforeItsRestoreWaitsAgain(t *testing.T) {
	inRebuiltCluster(t, "", func(w moveWorld) {
		w.steps("stop /db force", "lead")
		w.createBackedUp("replicated", "")
		w.wantStart("b:a", false)
	})
}

func TestEmptyStartAfterSearchTimeoutIsReported(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a")
	w.createBackedUp("replicated", "")
	w.reloadWith(backupKeys+"/db", "searchTimedOut", w.now) // as a leader of 0.7.0 does
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
	w.steps("offer a"+moveResources, "is db#1 RUNNING", "lead", "is db#1 RUNNING", "wait 61s")
	if w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{}); w.s.Storage().Backups()[0].Warning == "" {
		t.Error("there is no warning after a failover and a backup")
	}
	if w.steps("wait 25h"); w.s.Storage().Backups()[0].Warning != "" {
		t.Error("the warning has not expired")
	}
}

func TestUnreadableStoreFailsTheDeployment(t *testing.T) {
	for _, permanent := range []bool{true, false} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes a")
		w.createBackedUp("replicated", "")
		verdict := func() *Verdict { return w.s.Summary(w.now, "/db").Verdict }
		w.s.Storage().FailBackupSearch(w.now, w.s.Storage().BackupSearches()[0], "no such directory", permanent)
		if verdict().Failed() != permanent {
			t.Errorf("permanent: %v: got %+v at first", permanent, verdict())
		}

		w.steps("wait 11s")
		w.wantStart("a", false)
		if v := verdict(); !strings.Contains(v.Cause, "no such directory") || !strings.Contains(v.Remedy, "mkdir -p /") {
			t.Errorf("permanent: %v: got %+v", permanent, v)
		}
		if v := verdict(); !strings.Contains(v.Remedy, "settings set backups --node NODE host_path_volumes=/") {
			t.Errorf("permanent: %v: the remedy does not name the setting: %s", permanent, v.Remedy)
		}

		_, err := w.s.Deploy(w.now, Update{Services: Change{"/db": new(*w.s.App("/db"))}, Force: true})
		w.must(err)
		if verdict().Failed() {
			t.Errorf("a repeated deployment has failed without another attempt: %+v", verdict())
		}

		w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
		w.wantStart("a", true)
		if verdict().Failed() {
			t.Errorf("got %+v after the search", verdict())
		}
	}
}

func TestSearchDistrustsConfinedNodesThatCannotRunTheService(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b c")
	for _, m := range w.members[:2] {
		m.Info.Attributes = []*mesos.Attribute{{
			Name: new(pool.ConfinedAttribute), Type: mesos.Value_TEXT.Enum(), Text: &mesos.Value_Text{Value: new("true")},
		}}
	}
	w.steps("lead", `run :: {"id":"/db","cmd":"serve","constraints":[["hostname","IS","a"]],
		"backup":{"schedule":"* * * * *","to":"/backups"},
		"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`)
	search := w.s.Storage().BackupSearches()[0]
	if len(search.Nodes) != 3 {
		t.Fatalf("got %v, want all nodes", search.Nodes)
	}
	for _, n := range search.Nodes {
		if got := search.Trusts(&n, backups.Backup{}); got != (n.Host != "b") {
			t.Errorf("%s: got trusted: %v", n.Host, got)
		}
	}
}

func TestUntrustedLatestBackupWaitsForAUser(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		for _, outcome := range []string{"wipe", "restore", "automatic"} {
			t.Run(mode+"/"+outcome, func(t *testing.T) {
				w := moveWorld{newWorld(t)}
				w.steps("nodes b")
				w.createBackedUp(mode, "restore")
				latest := backups.Backup{Node: "b", Time: w.now}
				trusted := map[string][]backups.Backup{"restore": {{Node: "b"}}, "automatic": {latest}}[outcome]
				w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], trusted, latest)
				w.seed++ // otherwise the new volumes get the ID of the lost copy
				w.steps("lead")
				if w.wantStart("b", false); (len(w.s.Storage().Moves()) > 0) != (outcome == "automatic") {
					t.Fatalf("got the moves %+v", w.s.Storage().Moves())
				}
				switch outcome {
				case "wipe":
					w.must(w.s.Storage().WipeVolumes(w.now, w.s.Storage().Backups()[0].Instance, nil))
				case "restore":
					w.restore("b")
					w.wantStart("b", false)
					fallthrough
				default:
					w.report(storage.Copied)
				}
				w.wantStart("b", true)
				key := w.keyOfCopy(w.s.services["/db"].volume.InstanceAt(0).ID())
				if w.storedFields(key)["manualRestore"] != nil {
					t.Error("onLoss is still disabled")
				}
			})
		}
	}
}

func TestGlobalServiceFindsBackupsOfAHostWithReplacedCharacters(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes b")
	w.members[0].Info.Hostname = new("shop_1")
	w.createBackedUp("global", "restore")
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "shop-1"}})
	w.wantStart("b:shop_1", false)
	w.report(storage.Copied)
	w.wantStart("b:shop_1", true)
}

func TestOnlyAbsentHostsCountTowardTheSearchLimit(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes b")
	w.createBackedUp("global", "")
	search, listed := w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "b"}}
	for n := range protection.MaxFoundInstances {
		listed = append(listed, backups.Backup{Node: fmt.Sprint("x", n)})
	}
	w.must(search.CheckHosts(listed))
	otherMode := search
	otherMode.Global = false
	w.s.Storage().FinishBackupSearch(w.now, otherMode, nil) // must be ignored
	w.s.Storage().FinishBackupSearch(w.now, search, nil, listed...)
	if w.wantStart("b", false); len(w.s.services["/db"].Instances) != len(listed) {
		t.Errorf("got %d instances, want one for each of %d hosts", len(w.s.services["/db"].Instances), len(listed))
	}
}

func TestEveryInstanceOfALargeServiceWaitsForItsBackup(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes b")
	w.steps(`run :: {"id":"/db","cmd":"serve","instances":1001,"backup":{"schedule":"* * * * *","to":"/backups"},
		"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`)
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Index: 1000}, {Index: 1001}})
	if sv := w.s.services["/db"]; sv.volume.InstanceAt(1000) == nil || sv.volume.InstanceAt(1001) != nil {
		t.Errorf("got %+v, want only instance 1000", w.s.Storage().Volumes(nil))
	}
}

func TestSearchLimitsTheIndexesOfAReplicatedService(t *testing.T) {
	var listed []backups.Backup
	for n := range protection.MaxFoundIndexes {
		listed = append(listed, backups.Backup{Index: n}, backups.Backup{Index: n})
	}
	var search protection.BackupSearch
	if err := search.CheckHosts(listed); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if err := search.CheckHosts(append(listed, backups.Backup{Index: protection.MaxFoundIndexes})); !errors.Is(err, protection.ErrTooManyHosts) {
		t.Errorf("above the limit: got %v", err)
	}
}
