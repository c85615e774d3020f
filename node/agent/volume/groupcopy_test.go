package volume

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/volume/lineage"
	"muster/offers/extension/generation"
)

const (
	copiedKey  = "_shop/compose/data"
	firstCopy  = copiedKey + "#11111111-0000"
	secondCopy = copiedKey + "#22222222-0000"
)

// copyRig is a node on which a service has written "first" to a group volume, which the leader has then adopted.
type copyRig struct {
	*testing.T
	*Store
	inUse bool
}

func newCopyRig(t *testing.T) *copyRig {
	s, err := Open(Config{WorkDir: t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	r := &copyRig{T: t, Store: s}
	r.must(err)
	r.must(s.UseGroupVolume(copiedKey, false))
	r.must(os.WriteFile(r.mounted("file"), []byte("first"), 0o600))
	_, err = s.AdoptGroupVolume(firstCopy, true)
	r.must(err)
	return r
}

func (r *copyRig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *copyRig) mounted(name string) string { return filepath.Join(r.cfg.GroupDir, copiedKey, name) }

func (r *copyRig) guard(change func() error, _ Location) error {
	if r.inUse {
		return ErrInUse
	}
	return change()
}

func (r *copyRig) lookup(id string) Volume {
	v, err := r.Lookup("", id)
	r.must(err)
	return v
}

func (r *copyRig) expectFile(name, want string) {
	r.Helper()
	if got, err := os.ReadFile(name); string(got) != want {
		r.Errorf("%s has %q (%v), want %q", name, got, err, want)
	}
}

func (r *copyRig) createSecond() {
	r.must(r.CreateGroupCopy(secondCopy))
	r.must(os.WriteFile(filepath.Join(r.lookup(secondCopy).Dir, "file"), []byte("second"), 0o600))
}

func TestAdoptedGroupVolumeStaysInPlace(t *testing.T) {
	r := newCopyRig(t)
	r.must(r.UseGroupVolume(copiedKey, true))
	if v := r.lookup(firstCopy); v.Dir != r.mounted("") || v.History.Generation != generation.First {
		t.Errorf("got %+v", v)
	}
}

func TestNoTaskMountsFencedOrShelvedGroupVolume(t *testing.T) {
	r := newCopyRig(t)
	expectRejection := func(when string) {
		if r.UseGroupVolume(copiedKey, false) == nil || r.VisitGroupVolume(copiedKey) == nil {
			t.Errorf("a task has started on a volume that is %s", when)
		}
	}
	r.must(r.AdvanceGeneration(r.lookup(firstCopy), 2))
	expectRejection("fenced")
	if h, err := r.InstallGroupCopy(firstCopy, 1, r.guard); err != nil || h.Generation != 2 {
		t.Errorf("a delayed request has returned %v, %v", h, err)
	}
	expectRejection("fenced, after a delayed request")
	_, err := r.ShelveGroupCopy(firstCopy, 2, r.guard)
	r.must(err)
	expectRejection("shelved")
	if _, err := r.AdoptGroupVolume(secondCopy, false); err == nil {
		t.Error("a leader with outdated records has created the volume empty")
	}
	_, err = r.InstallGroupCopy(firstCopy, 5, r.guard)
	r.must(errors.Join(err, r.UseGroupVolume(copiedKey, true)))
	r.expectFile(r.mounted("file"), "first")
}

func TestInstallKeepsThePreviousCopy(t *testing.T) {
	r := newCopyRig(t)
	r.createSecond()
	r.inUse = true
	if _, err := r.InstallGroupCopy(secondCopy, 3, r.guard); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v while a task has the volume", err)
	}
	r.inUse = false
	if _, err := r.InstallGroupCopy(secondCopy, 1, r.guard); !errors.Is(err, generation.ErrOutdated) {
		t.Errorf("got %v for a copy that is not newer", err)
	}
	_, err := r.InstallGroupCopy(secondCopy, 3, r.guard)
	r.must(errors.Join(err, r.UseGroupVolume(copiedKey, true)))
	r.expectFile(r.mounted("file"), "second")
	r.expectFile(filepath.Join(r.lookup(firstCopy).Dir, "file"), "first")
	if err := r.DiscardGroupCopy(secondCopy, 1); !errors.Is(err, generation.ErrOutdated) {
		t.Errorf("got %v for the deletion of a copy that has become the live one", err)
	}
}

func TestInstallKeepsDirectoryThatIsNoCopy(t *testing.T) {
	r := newCopyRig(t)
	r.createSecond()
	_, err := r.Delete(groupLocation(copiedKey), r.lookup(firstCopy).History)
	r.must(errors.Join(err, r.UseGroupVolume(copiedKey, false),
		os.WriteFile(r.mounted("file"), []byte("other"), 0o600)))
	if _, err := r.InstallGroupCopy(firstCopy, 1, r.guard); !errors.Is(err, ErrReplaced) {
		t.Errorf("got %v for a copy that a user has deleted", err)
	}
	_, err = r.InstallGroupCopy(secondCopy, 3, r.guard)
	r.must(err)
	r.expectFile(r.mounted("")+"~22222222/file", "other")
}

func TestIncompleteGroupCopyIsNotInstalled(t *testing.T) {
	r := newCopyRig(t)
	r.createSecond()
	dir, err := os.Open(r.lookup(secondCopy).Dir)
	r.must(err)
	r.must(errors.Join(WriteCopy(dir, Copy{First: Location{ID: secondCopy}}), dir.Close()))
	if _, err := r.InstallGroupCopy(secondCopy, 3, r.guard); !errors.Is(err, ErrIncomplete) {
		t.Errorf("got %v", err)
	}
	r.expectFile(r.mounted("file"), "first")
}

func TestMalformedGroupCopyIsRejected(t *testing.T) {
	r := newCopyRig(t)
	for _, id := range []string{"", "#", copiedKey + "#../../../x", "_shop/..#11111111", "shop/a#11111111",
		"_shop#11111111"} {
		if err := r.CreateGroupCopy(id); !errors.Is(err, ErrUnknown) {
			t.Errorf("%q: got %v", id, err)
		}
	}
}

func TestDiscardedGroupCopyIsRecalled(t *testing.T) {
	r := newCopyRig(t)
	_, err := r.ShelveGroupCopy(firstCopy, 1, r.guard)
	r.must(errors.Join(err, r.DiscardGroupCopy(firstCopy, 1)))
	if err := r.RecallGroupCopy(secondCopy); !errors.Is(err, ErrUnknown) {
		t.Errorf("got %v for a copy that is not in the trash", err)
	}
	const recalled = copiedKey + "#11111111-ffff"
	r.must(errors.Join(r.RecallGroupCopy(recalled), r.RecallGroupCopy(recalled)))
	r.expectFile(filepath.Join(r.lookup(recalled).Dir, "file"), "first")
}

func TestOnlyShelvedGroupCopiesAreListed(t *testing.T) {
	r := newCopyRig(t)
	r.must(r.CreateGroupCopy(secondCopy))
	r.must(os.Mkdir(filepath.Join(r.cfg.GroupDir, groupCopiesDir, "other"), 0o700))
	if got, err := r.ShelvedGroupCopies(); err != nil || len(got) != 1 || got[0].History.ID != secondCopy {
		t.Errorf("got %+v, %v; want only %s", got, err, secondCopy)
	}
}

func TestDelayedRequestsLeaveGroupCopiesAlone(t *testing.T) {
	r := newCopyRig(t)
	r.createSecond()
	_, err := r.InstallGroupCopy(secondCopy, 3, r.guard)
	r.must(err)
	_, err = r.ShelveGroupCopy(secondCopy, 0, r.guard)
	r.must(err)
	r.expectFile(r.mounted("file"), "second")
	if _, err := r.AdoptGroupVolume(firstCopy, true); err == nil || r.lookup(secondCopy).CopyID == "" {
		t.Errorf("got %v for the adoption of a copy that has been replaced", err)
	}
}

func TestTaskStartsWhileAnAdoptionRaisesTheGeneration(t *testing.T) {
	const key = "_shop/undeleted"
	r := newCopyRig(t)
	dir := filepath.Join(r.cfg.GroupDir, key)
	r.must(os.Mkdir(dir, 0o755))
	r.must(lineage.Write(dir, lineage.New("undeleted")))

	adopted := make(chan error, 1)
	go func() {
		_, err := r.AdoptGroupVolume(key+"#33333333-0000", true)
		adopted <- err
	}()
	var rejection error
	for len(adopted) == 0 && rejection == nil {
		rejection = r.UseGroupVolume(key, true)
	}
	r.must(errors.Join(<-adopted, rejection))
}
