package volumes

//lint:file-ignore SA1019 the keys of backups and snapshots are X25519 keys, which every release reads

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"testing"

	"filippo.io/age"

	"muster/isolate/isolatetest"
	"muster/node/volumes/archive"
	"muster/node/volumes/backups"
	"muster/node/volumes/wire"
)

// expectRestored restores the volume "new", and compares its file "data" with that of "old".
func (n *testNode) expectRestored(r wire.Request) {
	n.t.Helper()
	_, err := n.call("new", r, nil)
	got, gotErr := os.ReadFile(n.path("new/data"))
	want, wantErr := os.ReadFile(n.path("old/data"))
	if check(n.t, errors.Join(err, gotErr, wantErr)); !bytes.Equal(got, want) {
		n.t.Error("the restored data differs")
	}
}

func TestDataLargerThanItsVolumeIsRestoredUnlessSizesAreEnforced(t *testing.T) {
	n := newTestNode(t)
	check(t, n.fill("old/data", 3<<10))
	n.backUp("old")
	r := n.scheduled(wire.Restore)
	n.expectRestored(r)
	n.cfg.EnforcesSize, r.Sequence = true, 1
	_, err := n.call("new", r, nil)
	expectFailure(t, err, "increase the volume's size")
	r.SizePercent, r.Sequence = 25, 2
	if n.expectRestored(r); n.quota.Load() != 4<<20 {
		t.Errorf("the quota is %d, want the declared 4 MiB", n.quota.Load())
	}
}

func TestVolumeWithoutRoomForACopyIsBackedUpOnlyIfUnchanged(t *testing.T) {
	n := newTestNode(t)
	isolatetest.SmallDisk(t, n.path("backups"), "size=8m")
	check(t, errors.Join(n.fill("old/data", 2<<10), n.fill("old/log", 1)))
	n.cfg.Reserve = 1
	n.backUp("old")

	var sent bytes.Buffer
	_, err := n.call("old", wire.Request{Operation: wire.Backup}, io.MultiWriter(&sent, writerFunc(func(p []byte) (int, error) {
		if sent.Len() > len(p) {
			return len(p), nil
		}
		return len(p), n.fill("old/log", 1)
	})))
	expectFailure(t, err, "while it is idle")
	if _, err := archive.Verify(&sent); err == nil {
		t.Error("the inconsistent archive is complete")
	}
	n.cfg.Reserve = 0
	n.expectRestored(n.scheduled(wire.Restore))
}

func TestBackupReportsTheSameDiskUntilAnotherIsMounted(t *testing.T) {
	n := newTestNode(t)
	if r := n.backUp("old"); !r.SameDisk || !exists(r.Location) {
		t.Errorf("got %+v, want a backup on the same disk", r)
	}
	retry := n.scheduled(wire.Backup)
	retry.Store.OtherDisk = true
	if r, err := n.call("old", retry, nil); err != nil || !r.SameDisk || r.Location != "" {
		t.Errorf("got %+v and %v, want no backup", r, err)
	}
	isolatetest.SmallDisk(t, n.path("backups"), "size=1m")
	if r, err := n.call("old", retry, nil); err != nil || r.SameDisk || !exists(r.Location) {
		t.Errorf("got %+v and %v, want a backup on another disk", r, err)
	}
}

func TestLogicalVolumeAndPartitionShareTheirDisk(t *testing.T) {
	sys := t.TempDir()
	for _, dir := range []string{"/sda/sda1/partition", "/sda/sda2/partition", "/dm-0/slaves"} {
		check(t, os.MkdirAll(sys+dir, 0o700))
	}
	check(t, os.Symlink("../../sda/sda2", sys+"/dm-0/slaves/sda2"))
	if a, b := disksBelow(sys+"/dm-0"), disksBelow(sys+"/sda/sda1"); len(a) != 1 || !slices.Equal(a, b) {
		t.Errorf("got the disks %q and %q, want sda twice", a, b)
	}
}

func TestEncryptedBackupNeedsItsPrivateKey(t *testing.T) {
	n := newTestNode(t)
	key, keyErr := age.GenerateX25519Identity()
	other, otherErr := age.GenerateX25519Identity()
	check(t, errors.Join(keyErr, otherErr, n.fill("old/data", 200)))
	backup := n.scheduled(wire.EncryptedBackup)
	backup.Recipient = key.Recipient().String()
	result, err := n.call("old", backup, nil)
	check(t, err)

	r := wire.Request{Store: &wire.Store{Location: result.Location}}
	for want, keys := range map[string][]string{"no private key": nil, "with another key": {other.String()}} {
		for _, r.Operation = range []string{wire.Verify, wire.Restore} {
			r.Identities, r.Sequence = keys, r.Sequence+1
			_, err := n.call("new", r, nil)
			expectFailure(t, err, want)
		}
	}
	r.Identities, r.Sequence = []string{other.String(), key.String()}, r.Sequence+1
	n.expectRestored(r)
	r.Operation = wire.Verify
	_, err = n.call("new", r, nil)
	check(t, err)

	p, err := n.openPlace(backup.Store, true)
	check(t, err)
	defer p.Close()
	p.storage = faultyStorage{storage: p.storage, stored: func(data []byte) []byte { return data[1:] }}
	c := &call{Request: backup}
	_, err = p.put(t.Context(), c, backups.Backup{}, nil, writeBytes([]byte("ciphertext")))
	expectFailure(t, err, "differs from the archive")
	expectFailure(t, c.encrypt(writeBytes([]byte("not an archive")), &result)(io.Discard), "not a backup")
}

// The files in testdata were written by package archive of each release that has backups.
// Formats 5 and 6 have the same archives.
func TestArchivesOfEarlierReleasesVerifyAndRestore(t *testing.T) {
	isolatetest.NeedRoot(t)
	key, err := age.GenerateX25519Identity()
	check(t, err)
	for _, release := range []string{"format3", "format4", "format6"} {
		n := newTestNode(t)
		check(t, os.WriteFile(n.path("old/data"), append(make([]byte, 4<<20), "end"...), 0o600))
		store := &wire.Store{Location: "testdata/" + release + wire.Extension}
		r := wire.Request{Operation: wire.Verify, Store: store, Identities: []string{key.String()}}
		_, err := n.call("new", r, nil)
		check(t, err)
		r.Operation = wire.Restore
		n.expectRestored(r)
		for _, name := range []string{"dir/file", "hardlink", "symlink"} {
			if got, err := os.ReadFile(n.path("new/" + name)); string(got) != "text" {
				t.Errorf("%s: %s has %q (%v)", release, name, got, err)
			}
		}
	}
}
