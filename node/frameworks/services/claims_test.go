package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/claimvolume"
)

// The simulation of package kubernetes runs moves and restores of claims with the real scheduler of both sides.

const (
	dataClaim = "pvc-00000001-0000-4000-8000-000000000000"
	logClaim  = "pvc-00000002-0000-4000-8000-000000000000"
)

func claimID(name string) string { return storage.GroupVolumeID(claimvolume.Group, name) }

// claimOnA returns a volume that is mounted on the node a, in a cluster that can run on a and b.
func claimOnA(name string, with ...string) placement.ClaimVolume {
	return placement.ClaimVolume{
		Name: name, Cluster: "k", Claim: "shop/data", Agent: "agent-a", Host: "a", Size: 100, With: with,
		Machines: map[string]string{"agent-a": "a", "agent-b": "b"}, Running: []string{"agent-a"},
	}
}

func (w groupWorld) setClaims(claims ...placement.ClaimVolume) {
	w.policy.GroupVolumes.SetClaims("k", claims)
	w.s.Tick(w.now)
	w.arrange(nil)
	w.steps("wait 4s")
	w.arrange(nil)
}

func (w groupWorld) claimHome() placement.VolumeHome {
	return w.s.storage.Homes(claimID(dataClaim))[dataClaim]
}

// newProtectedClaimWorld has a claim with a complete standby copy on b.
func newProtectedClaimWorld(t *testing.T) (groupWorld, placement.ClaimVolume) {
	w, claim := newEmptyGroupWorld(t), claimOnA(dataClaim)
	claim.Standby = &definition.Standby{}
	w.setClaims(claim)
	w.finishPass()
	w.wantCopies("in use on a", "standby on b")
	return w, claim
}

func TestClaimIsKnownByTheNameOfItsVolume(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.setClaims(claimOnA(dataClaim))
	for _, name := range []string{"/" + dataClaim, "/kubernetes/" + dataClaim} {
		if got := w.s.Storage().VolumeID(name); got != claimID(dataClaim) {
			t.Errorf("%s resolves to %s", name, got)
		}
	}
}

func TestBackupOfAClaimDoesNotWaitForASearch(t *testing.T) {
	w, claim := newEmptyGroupWorld(t), claimOnA(dataClaim)
	claim.Backup = &definition.Backup{Schedule: "0 3 * * *", To: "/backups"}
	w.setClaims(claim)
	if got := w.s.Storage(); len(got.BackupSearches()) > 0 || len(got.Backups()) != 1 {
		t.Errorf("got the searches %+v and the backups %+v", got.BackupSearches(), got.Backups())
	}
}

func TestClaimMovesOnlyWhereItsClusterHasRoomForIt(t *testing.T) {
	for target, size := range map[string]float64{"c": 100, "b": 5000} {
		w, claim := newEmptyGroupWorld(t), claimOnA(dataClaim)
		claim.Size = size
		w.setClaims(claim)
		r := storage.MoveRequest{Kind: storage.Relocation, Service: claimID(dataClaim), Agent: "agent-" + target}
		_, err := w.s.Storage().StartMove(w.now, r, w.machines("a", "b", "c"))
		w.wantRefusal(err, map[string]string{"c": "cannot run a node there", "b": "disk"}[target])
	}
}

func TestClaimIsRecoveredFromItsStandbyCopy(t *testing.T) {
	w, _ := newProtectedClaimWorld(t)
	r := storage.MoveRequest{Kind: storage.Recovery, Service: claimID(dataClaim), Unavailable: w.copyOn("a")}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("b", "c"))
	w.must(err)
	w.reportOn(0, storage.Copied)
	w.wantPhases(storage.Switched)

	w.arrange(func(r *protection.ArrangementReport) {
		if r.Action == protection.Install {
			r.Error, r.Unreserved = "no reservation", true
		}
	})
	w.steps("wait 4s")
	if live := w.claimHome().Copies[0]; live.Host != "b" || !live.Unreserved || live.Wait == "" || live.Generation != 3 {
		t.Errorf("got the live copy %+v, want one on b that waits for a reservation", live)
	}
}

func TestCopiesOfAClaimAreDeletedOnlyAfterItsReservation(t *testing.T) {
	w, claim := newProtectedClaimWorld(t)
	confirmMissing := func() {
		w.steps("wait 1m")
		w.arrange(func(r *protection.ArrangementReport) {
			if r.Action == protection.Install {
				r.Error, r.Missing = "no such volume", true
			}
		})
		w.steps("wait 4s")
	}

	w.setClaims()
	w.steps("wait 1m")
	w.arrange(nil)
	if got := w.s.Storage().Volumes(nil); len(got) != 2 {
		t.Fatalf("while the node has the volume, got the copies %+v", got)
	}

	w.setClaims(claim)
	confirmMissing()
	if got := w.s.Storage().Volumes(nil); len(got) != 2 {
		t.Fatalf("while the claim exists, got the copies %+v", got)
	}

	w.setClaims()
	confirmMissing()
	w.arrange(nil)
	w.wantCopies()
}

func TestLiveCopyOfAClaimCannotBeWiped(t *testing.T) {
	w := newEmptyGroupWorld(t)
	w.setClaims(claimOnA(dataClaim))
	w.wantRefusal(w.s.Storage().WipeVolumes(w.now, w.copyOn("a"), nil), "delete the claim shop/data")
}

func TestClaimsOfOnePodShareTheirPassesButNotTheirSettings(t *testing.T) {
	w := newEmptyGroupWorld(t)
	data, log := claimOnA(dataClaim, logClaim), claimOnA(logClaim, dataClaim)
	data.Standby = &definition.Standby{}
	w.setClaims(data, log)
	w.wantPasses(1)

	log.Standby = data.Standby
	w.setClaims(data, log)
	w.finishPass()
	w.finishPass()
	if set := w.s.Storage().PassSet(w.copyOn("b")); len(set) != 2 {
		t.Errorf("got the set %+v, want both claims", set)
	}

	omitted, err := w.s.Storage().RestoreOmission(storage.MoveRequest{Kind: storage.Restore, Service: claimID(dataClaim)})
	if err != nil || len(omitted.AtRisk) != 1 || !strings.Contains(omitted.Volumes[0], logClaim) {
		t.Errorf("a restore of one claim omits %+v (%v), want the other one to be at risk", omitted, err)
	}
}

func TestRestoredSnapshotFindsTheCopyToWhichAClaimHasMoved(t *testing.T) {
	w, claim := newEmptyGroupWorld(t), claimOnA(dataClaim)
	claim.Running = nil
	w.setClaims(claim)
	original := w.s.Storage().Volumes(nil)[0].Volumes[0].ID
	prefix, _, _ := strings.Cut(original, "#")

	filesWorld(w).recoverWithoutLists()
	if live := w.claimHome().Copies[0]; live.Wait == "" {
		t.Fatalf("before the nodes have listed their copies, %+v may be mounted", live)
	}
	w.directories = map[string][]protection.ShelvedCopy{
		"a": {{ID: original, Generation: 2, Lineage: "1000000000000000"}},
		"b": {{ID: prefix + "#" + testUUID(9), Generation: 3, Lineage: "1000000000000000", Installed: true}},
	}
	w.listDirectories()
	w.setClaims(claim)
	if live := w.claimHome().Copies[0]; live.Host != "b" || live.Generation < 3 || live.Wait != "" {
		t.Errorf("got the live copy %+v, want that on b", live)
	}
}
