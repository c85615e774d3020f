package volumes

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"muster/node/agent/volume"
	"muster/node/volumes/tree"
	"muster/node/volumes/wire"
)

func permissionsOf(t *testing.T, path string) uint32 {
	var st unix.Stat_t
	check(t, unix.Stat(path, &st))
	return st.Mode & 0o7777
}

func lacksMountFlag(t *testing.T, dir string, flag int64) bool {
	var disk unix.Statfs_t
	check(t, unix.Statfs(dir, &disk))
	return int64(disk.Flags)&flag == 0
}

func TestReceivedSetuidFileIsKeptButHiddenFromHostUsers(t *testing.T) {
	for name, transfer := range map[string]func(*testNode) error{
		"move": func(n *testNode) error { return n.beginCopy()("") },
		"restore": func(n *testNode) error {
			var archive bytes.Buffer
			_, err := n.call("old", wire.Request{Operation: wire.Backup}, &archive)
			check(t, errors.Join(err, os.WriteFile(n.path("backups/b.tar.zst"), archive.Bytes(), 0o600)))
			from := &wire.Store{Location: n.path("backups/b.tar.zst")}
			_, err = n.call("new", wire.Request{Operation: wire.Restore, Store: from}, nil)
			return err
		},
	} {
		n := newTestNode(t)
		disk, file := n.path("volumes"), n.path("old/file")
		check(t, errors.Join(os.Chmod(disk, 0o755), os.WriteFile(file, nil, 0o600), unix.Chmod(file, 0o4700), transfer(n)))
		if got := permissionsOf(t, n.path("new/file")); got != 0o4700 {
			t.Errorf("%s: the file has mode %o", name, got)
		}
		if got := permissionsOf(t, disk); (got == 0o700) != lacksMountFlag(t, disk, unix.ST_NOSUID) {
			t.Errorf("%s: the directory of all volumes has mode %o", name, got)
		}
	}
}

func TestOnlyPrivilegedEntriesRestrictADisk(t *testing.T) {
	for e, flag := range map[*tree.Entry]int64{
		{Mode: unix.S_IFREG | 0o755}:    0,
		{Mode: unix.S_IFDIR | 0o2775}:   0,
		{Mode: unix.S_IFCHR}:            0,
		{Mode: unix.S_IFCHR, Device: 1}: unix.ST_NODEV,
		{Mode: unix.S_IFBLK}:            unix.ST_NODEV,
		{Mode: unix.S_IFREG | 0o2755}:   unix.ST_NOSUID,
		{Mode: unix.S_IFREG, Xattrs: map[string]string{"security.capability": "x"}}: unix.ST_NOSUID,
	} {
		disk := t.TempDir()
		privileged := flag != 0 && lacksMountFlag(t, disk, flag)
		check(t, errors.Join(os.Chmod(disk, 0o755), guardHost(volume.Volume{Disk: disk})(e)))
		if got := permissionsOf(t, disk); (got == 0o700) != privileged {
			t.Errorf("%+v: the disk has mode %o", e, got)
		}
		err := guardHost(volume.Volume{Disk: disk, WholeDisk: true})(e)
		if (err != nil) != (privileged && flag == unix.ST_NODEV) {
			t.Errorf("%+v on a whole disk: got error %v", e, err)
		}
	}
}
