package runc_test

import (
	"os"
	"path/filepath"
	"testing"

	"muster/isolate"
	"muster/isolate/isolatetest"
)

// withInitializedVolume returns a Spec that mounts dir/volume at /mnt, where the image has the files a and sub/b.
func (b *bench) withInitializedVolume(dir, args string) isolate.Spec {
	spec := b.image(args, layer(b.t, map[string]string{"mnt/a": "image a\n", "mnt/sub/b": "image b\n"}))
	source := filepath.Join(dir, "volume")
	if err := os.MkdirAll(source, 0o755); err != nil {
		b.t.Fatal(err)
	}
	spec.WorkDir = "/"
	spec.Volumes = []isolate.Volume{{Source: source, Within: dir, Target: "/mnt", Init: isolate.InitFromImage}}
	return spec
}

func TestVolumeAboveTheSandboxGetsOnlyTheImagesFiles(t *testing.T) {
	b := newBench(t)
	b.expectOutput(b.withInitializedVolume(t.TempDir(), "ls /mnt"), "a sub\n")
}

func TestInterruptedVolumeInitializationResumesAndKeepsTaskData(t *testing.T) {
	const partial, complete = "volume/.muster-init-partial/", "volume/.muster-init-complete/"
	b := newBench(t)
	for want, files := range map[string]map[string]string{
		"a sub\nimage a\n": {partial + "a": ""},
		"a\ntask\n":        {partial + "sub/b": "", "volume/a": "task\n"},
		"a sub\ncopied\n":  {complete + "a": "copied\n", "volume/sub/b": "copied\n"},
		"a sub\ntask\n":    {complete + "a": "copied\n", complete + "sub/b": "copied\n", "volume/a": "task\n"},
	} {
		b.expectOutput(b.withInitializedVolume(layer(t, files), "ls /mnt -- cat /mnt/a"), want)
	}
}

func TestInitializedVolumeSurvivesPowerCut(t *testing.T) {
	before, cut := isolatetest.PowerCutDisk(t)
	b := newBench(t)
	b.expectOutput(b.withInitializedVolume(before, "ls /mnt"), "a sub\n")
	after := cut()
	for name, want := range map[string]string{"volume/a": "image a\n", "volume/sub/b": "image b\n"} {
		if got, err := os.ReadFile(filepath.Join(after, name)); string(got) != want || err != nil {
			t.Errorf("%s after the power cut: got %q, %v, want %q", name, got, err, want)
		}
	}
}
