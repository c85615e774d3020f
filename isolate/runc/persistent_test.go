package runc_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"muster/isolate"
)

func TestPersistentLayerKeepsFilesAndConfigsButNoSecrets(t *testing.T) {
	defer func() { ownUsers = false }()
	scratch := t.TempDir()
	const write = "write /file a -- write /config b -- write /secret c"
	const both = "cat /file -- cat /config -- cat /secret -- " + write
	for _, run := range []struct {
		users               bool
		content, args, want string
	}{
		{false, "1\n", write, ""},
		{true, "1\n", both, "a\nb\n1\n"},
		{false, "2\n", both, "a\n2\n2\n"},
	} {
		ownUsers = run.users
		b := newBench(t)
		spec, list := b.image(run.args), []isolate.File{{Mode: 0o600, Data: []byte(run.content)}}
		spec.Root.Scratch, spec.Root.Persistent = scratch, true
		spec.Volumes = []isolate.Volume{
			{Target: "/config", Files: &isolate.Files{List: list, Executable: true}},
			{Target: "/secret", Files: &isolate.Files{List: list}},
		}
		b.expectOutput(spec, run.want)
	}
}

func TestEmptyVolumeKeepsItsOwnerWithPersistentLayer(t *testing.T) {
	scratch, dir := t.TempDir(), t.TempDir()
	for range 2 {
		b := newBench(t)
		spec := b.withInitializedVolume(dir, "ls /data")
		spec.Root.Scratch, spec.Root.Persistent, spec.Root.User = scratch, true, &isolate.User{UID: 7, GID: 7}
		spec.Volumes[0].Target = "/data"
		b.expectOutput(spec, "\n")
		if info, err := os.Stat(filepath.Join(dir, "volume")); err != nil || info.Sys().(*syscall.Stat_t).Uid != 7 {
			t.Fatalf("got %+v, %v, want the owner 7", info, err)
		}
	}
}
