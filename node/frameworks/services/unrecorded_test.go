package services

import (
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

const filesOnLoss = `"backup":{"schedule":"0 3 * * *","to":"/backups","onLoss":"restore"}`

// recoverWithoutLists restores the state. All nodes then register, but none lists its directories.
func (w filesWorld) recoverWithoutLists() {
	w.recoverState()
	for _, m := range w.members {
		host := m.GetInfo().GetHostname()
		m.PeerId = &host
		w.s.survey(w.now, placement.Inventory{Peer: host, Node: placement.Node{Agent: "agent-" + host, Host: host}})
	}
	w.s.Tick(w.now)
	w.steps("wait 1m", "wait 1m")
}

// listFilesOn has both nodes list their directories. Only the given host has one.
func (w filesWorld) listFilesOn(host string) {
	w.directories = map[string][]protection.ShelvedCopy{
		host: {{ID: "_shop/files#" + testUUID(0), Generation: 1, Installed: true}},
	}
	w.listDirectories()
}

func TestSearchForBackupsWaitsForAwaitedNodes(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	awaited := []string{"shop"}
	w.cluster.AwaitedNodes = func() []string { return awaited }
	w.deploy(filesBackup, `{"containerPath":"data","mode":"RW","persistent":{"size":100}}`)
	if got := w.s.Storage().BackupSearches(); len(got) > 0 {
		t.Fatalf("while a node is awaited, got the searches %+v", got)
	}

	awaited = nil
	if got := w.s.Storage().BackupSearches(); len(got) != 2 {
		t.Errorf("got the searches %+v, want one for each volume", got)
	}
}

func TestDirectoryReplacesTheCopyThatStandsForItsBackups(t *testing.T) {
	for _, mode := range []string{"", `"mode":"global",`} {
		w := newFilesWorld(newWorld(t))
		w.deploy(mode + filesBackup)
		w.finishSearches(backups.Backup{Node: "b-1"})
		w.recoverWithoutLists()

		r := storage.MoveRequest{Kind: storage.Restore, Service: "/shop/web", Index: new(0), Archive: "/backups"}
		_, err := w.s.Storage().StartMove(w.now, r, w.machines("a", "b_1"))
		w.wantRefusal(err, "not all nodes have reported whether they have the volume /shop/files")

		w.listFilesOn("b_1")
		got := w.s.Storage().Volumes(nil)
		if len(got) != 1 || got[0].Host != "b_1" || got[0].Index != 0 || got[0].State == storage.Lost {
			t.Errorf("%s got the copies %+v, want only the directory on b_1", mode, got)
		}
	}
}

func TestOnLossRestoresNoUnrecordedVolumeWhileNodesAreAwaited(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(filesOnLoss)
	search := w.s.Storage().BackupSearches()[0]
	awaited := []string{"shop"}
	w.cluster.AwaitedNodes = func() []string { return awaited }
	w.s.Storage().FinishBackupSearch(w.now, search, []backups.Backup{{}})
	w.cluster.Unoffered = func() []placement.Machine { return w.machines("a", "b_1") }
	w.expectLaunch("a", false)
	if got := w.s.Storage().Moves(); len(got) > 0 {
		t.Fatalf("while a node is awaited, got the moves %+v", got)
	}

	awaited = nil
	w.steps("wait 5s")
	if got := w.s.Storage().Moves(); len(got) != 1 {
		t.Errorf("got the moves %+v, want a restore", got)
	}
}

func TestNewVolumeWaitsForTheListsOfARecoveryUntilAUserDiscardsThem(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.recoverWithoutLists()
	groupWorld(w).setJob(placement.JobVolumes{Proposed: "agent-a"})
	w.steps("wait 1m", "wait 1m")
	if got := w.s.Storage().Volumes(nil); len(got) > 0 {
		t.Fatalf("before the nodes have listed their directories, got the copies %+v", got)
	}

	isOther := func(d recovery.Difference) bool { return !strings.Contains(d.What, "has not listed its group volumes") }
	for _, d := range slices.DeleteFunc(w.s.Differences(nil), isOther) {
		d.OnDiscard(w.now)
	}
	w.steps("wait 5s", "wait 20s")
	if got := w.s.Storage().Volumes(nil); len(got) != 1 {
		t.Errorf("got the copies %+v, want a new one", got)
	}
}

func TestComposeVolumeIsNotCreatedWhileNodesAreAwaited(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	awaited := []string{"shop"}
	w.cluster.AwaitedNodes = func() []string { return awaited }
	w.deploy(`"standby":{},"labels":{"muster.compose.node":"a","muster.compose.volumes":"files=shared"}`)
	w.expectLaunch("a", false)

	awaited = nil
	w.expectLaunch("a", true)
}
