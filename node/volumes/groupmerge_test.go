package volumes

import (
	"archive/tar"
	"errors"
	"os"
	"strings"
	"testing"

	"muster/node/agent/volume"
	"muster/node/volumes/archive"
	"muster/node/volumes/merge"
	"muster/node/volumes/wire"
)

func TestMergeNeedsUnusedFilesAndKeepsTheOthers(t *testing.T) {
	n := newGroupNode(t)
	out, err := os.Create(n.path("backups/edits" + wire.Extension))
	check(t, err)
	check(t, errors.Join(archive.WriteEntries(out, 0, func(add archive.AddFunc) error {
		entry := func(kind byte, name, text string) error {
			h := &tar.Header{Typeflag: kind, Name: name, Size: int64(len(text)), Mode: 0o700}
			h.Uid, h.Gid = os.Getuid(), os.Getgid()
			return add(h, strings.NewReader(text))
		}
		return errors.Join(entry(tar.TypeDir, ".", ""), entry(tar.TypeReg, merge.ListFile, `[{"path": "page"}]`),
			entry(tar.TypeDir, merge.FilesDir, ""), entry(tar.TypeReg, merge.FilesDir+"/page", "new"))
	}), out.Close()))
	v := n.current()
	request := wire.Request{Operation: wire.Merge, Service: v.BackupID(), Group: &v}
	request.Store, n.users = &wire.Store{Location: out.Name()}, []volume.User{{Container: "c"}}
	_, err = n.call("", request, nil)
	if failure, ok := errors.AsType[*wire.Error](err); !ok || !failure.InUse {
		t.Fatalf("got %v, want an error about the container", err)
	}
	n.users = nil
	_, err = n.call("", request, nil)
	check(t, err)
	n.expectFile("_shop/files/page", "new")
	n.expectFile("_shop/files/log", "first")
	n.run(wire.Merge, wire.GroupVolume{Group: "/shop", Name: "other"}, "has no volume")
}
