package volume

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/offers/acl"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/generation"
	"muster/offers/mesos"
)

const (
	claimName      = "pvc-0a1b2c3d-0000-4000-8000-000000000000"
	originalOfName = "_kubernetes/" + claimName + "#11111111-0000"
	restoredOfName = "_kubernetes/" + claimName + "#22222222-0000"
)

// claimRig is a node with the reservation of a claim.
type claimRig struct {
	*copyRig
	m           *machine
	reservation Volume
}

func newClaimRig(t *testing.T, flags ...string) *claimRig {
	m := newMachine(t)
	labels := &mesos.Labels{Labels: []*mesos.Label{{Key: new(claimvolume.NameLabel), Value: new(claimName)}}}
	for _, flag := range flags {
		labels.Labels = append(labels.Labels, &mesos.Label{Key: &flag, Value: new("true")})
	}
	v := FromResource(m.cfg.WorkDir, &mesos.Resource{
		Reservations: []*mesos.Resource_ReservationInfo{{Role: new("k"), Principal: new(acl.BuiltInPrincipal), Labels: labels}},
		Disk: &mesos.Resource_DiskInfo{
			Persistence: &mesos.Resource_DiskInfo_Persistence{Id: new(claimName)}, Volume: &mesos.Volume{},
		},
	})
	return &claimRig{&copyRig{T: t, Store: m.boot()}, m, v}
}

// newUsedClaimRig has "original" in the reservation, which the leader has adopted.
func newUsedClaimRig(t *testing.T) *claimRig {
	r := newClaimRig(t)
	r.must(r.Create(r.reservation))
	r.must(r.launch(generation.First))
	r.must(os.WriteFile(r.file(), []byte("original"), 0o600))
	_, err := r.AdoptGroupVolume(originalOfName, false)
	r.must(err)
	return r
}

func (r *claimRig) file() string { return filepath.Join(r.reservation.Dir, "file") }

func (r *claimRig) launch(expected uint64) error {
	if err := verify(r.Store, r.reservation); err != nil {
		return err
	}
	return r.AdvanceForTask([]Volume{r.reservation}, expected)
}

func (r *claimRig) restore() {
	r.must(r.CreateGroupCopy(restoredOfName))
	r.must(os.WriteFile(filepath.Join(r.lookup(restoredOfName).Dir, "file"), []byte("restored"), 0o600))
}

func (r *claimRig) install(id string, expected uint64) error {
	_, err := r.InstallGroupCopy(id, expected, r.guard)
	return err
}

func (r *claimRig) forRelease() Volume {
	return FromResource(r.cfg.WorkDir, claimvolume.ForRelease([]*mesos.Resource{r.reservation.Resource})[0])
}

func (r *claimRig) expectError(err, want error) {
	r.Helper()
	if !errors.Is(err, want) {
		r.Fatalf("got the error %v, want %v", err, want)
	}
}

func TestCopyOfAClaimIsInstalledInItsReservation(t *testing.T) {
	r := newUsedClaimRig(t)
	if v := r.lookup(originalOfName); v.Dir != r.reservation.Dir || v.Installed != r.reservation.Location() {
		t.Errorf("got the adopted copy %+v, want the reservation", v)
	}
	r.restore()
	r.inUse = true
	r.expectError(r.install(restoredOfName, 3), ErrInUse)
	r.expectFile(r.file(), "original")

	// The records of the previous daemon do not have the exchange, as after a crash.
	records := filepath.Join(r.cfg.WorkDir, RecordsFile)
	before, err := os.ReadFile(records)
	r.must(err)
	r.inUse = false
	r.must(r.install(restoredOfName, 3))
	r.must(os.WriteFile(records, before, 0o600))
	r.Store = r.m.boot(r.reservation)

	r.expectFile(r.file(), "restored")
	r.expectFile(filepath.Join(r.lookup(originalOfName).Dir, "file"), "original")
	r.expectError(r.launch(generation.First), generation.ErrOutdated)
	r.must(r.launch(3))
	r.expectError(r.install(originalOfName, generation.First), generation.ErrOutdated)
	if all := r.InstalledClaims(); len(all) != 1 || all[0].History.ID != restoredOfName {
		t.Errorf("got the installed copies %+v", all)
	}

	r.must(r.install(originalOfName, 5))
	r.expectFile(r.file(), "original")
}

func TestFenceOfAClaimsCopyRejectsItsTask(t *testing.T) {
	r := newUsedClaimRig(t)
	r.must(r.AdvanceGeneration(r.lookup(originalOfName), 2))
	r.expectError(r.launch(generation.First), generation.ErrOutdated)
}

func TestVacantReservationIsNeitherMountedNorAdopted(t *testing.T) {
	r := newClaimRig(t, claimvolume.VacantLabel)
	r.restore()
	r.expectError(r.install(restoredOfName, 3), ErrUnreserved)
	r.must(r.Create(r.reservation))
	r.Store = r.m.boot(r.reservation)
	r.expectError(r.launch(3), errVacant)
	_, err := r.AdoptGroupVolume(originalOfName, false)
	r.expectError(err, errVacant)

	r.must(r.install(restoredOfName, 3))
	r.must(r.launch(3))
	_, err = r.ShelveGroupCopy(restoredOfName, 4, r.guard)
	r.must(err)
	r.expectError(r.launch(5), errVacant)
}

func TestReleaseOfAReservationDeletesNoData(t *testing.T) {
	for _, installedSince := range []bool{false, true} {
		r := newUsedClaimRig(t)
		wantError(t, r.CheckDestroy(r.forRelease()), "still holds a copy")
		_, err := r.ShelveGroupCopy(originalOfName, 2, r.guard)
		r.must(err)
		r.must(r.CheckDestroy(r.forRelease()))
		if installedSince {
			r.must(r.install(originalOfName, 3))
		}

		r.must(r.Destroy(r.forRelease()))
		r.must(r.Destroy(r.forRelease()))
		r.expectFile(filepath.Join(r.lookup(originalOfName).Dir, "file"), "original")
		if entries, err := r.Trash.List(r.TrashDirs()...); len(entries) > 0 || err != nil {
			t.Errorf("the trash has %+v (%v)", entries, err)
		}
	}
}

func TestInstallationKeepsDataThatNoLeaderHasAdopted(t *testing.T) {
	r := newClaimRig(t)
	r.must(r.Create(r.reservation))
	r.must(os.WriteFile(r.file(), []byte("unknown"), 0o600))
	r.restore()
	r.must(r.install(restoredOfName, 3))

	shelved, err := r.ShelvedGroupCopies()
	if len(shelved) != 1 || err != nil {
		t.Fatalf("got the shelved copies %+v (%v), want the previous data", shelved, err)
	}
	r.expectFile(filepath.Join(shelved[0].Dir, "file"), "unknown")
}

func TestDestroyedClaimIsMissingUntilItIsUndeleted(t *testing.T) {
	r := newUsedClaimRig(t)
	r.must(r.Destroy(r.reservation))
	r.DropRecord(r.reservation)
	r.expectError(r.install(originalOfName, generation.First), ErrUnknown)

	entries, err := r.Trash.List(r.TrashDirs()...)
	r.must(err)
	r.must(r.Undelete(r.reservation, entries[0], func() error { return nil }))
	r.must(r.install(originalOfName, generation.First))
	r.expectFile(r.file(), "original")
}

func TestServiceCannotMountTheNameOfAClaim(t *testing.T) {
	r := newUsedClaimRig(t)
	r.expectError(r.UseGroupVolume("_kubernetes/"+claimName, false), ErrLocation)
}
