package volume

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"muster/isolate"
	"muster/offers/mesos"
)

func TestManagedVolumesStayInTheirDirectories(t *testing.T) {
	groups, persistent, sandbox := t.TempDir(), t.TempDir(), t.TempDir()
	s := &Step{groups: groups}
	if err := os.Symlink(groups, filepath.Join(persistent, "link")); err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{"_shop/compose/moved": {}, "_shop/compose/a/file": {}}
	if err := os.CopyFS(groups, files); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		driver, name string
		foreign      bool
		want         string // the source, or part of the error
	}{
		{driver: mesos.GroupVolumeDriver, name: "_shop/compose/a/file", want: groups + "/_shop/compose/a/file"},
		{driver: mesos.GroupVolumeDriver, name: "_shop/compose/moved", want: "exists"},
		{driver: mesos.GroupVolumeDriver, name: "_shop/uploads/a", want: filepath.Join(groups, "_shop/uploads/a")},
		{driver: mesos.GroupVolumeDriver, name: "_shop", want: filepath.Join(groups, "_shop")},
		{driver: mesos.SandboxVolumeDriver, name: "volumes/db", want: filepath.Join(persistent, "db")},
		{driver: mesos.SandboxVolumeDriver, name: "volumes2", want: filepath.Join(sandbox, "volumes2")},
		{driver: mesos.GroupVolumeDriver, name: "_shop/../_other/a", want: "not a valid volume name"},
		{driver: mesos.GroupVolumeDriver, name: ".", want: "not a valid volume name"},
		{driver: mesos.SandboxVolumeDriver, name: "volumes/link/a", want: "escapes"},
		{driver: mesos.GroupVolumeDriver, name: "_shop/a", foreign: true, want: "reserved for services and jobs"},
	} {
		spec := &isolate.Spec{
			Sandbox: sandbox, BuiltIn: !c.foreign, Volumes: []isolate.Volume{{Source: persistent, Target: "volumes"}},
		}
		v, err := s.managedVolume(spec, &mesos.Volume_Source_DockerVolume{Driver: &c.driver, Name: &c.name})
		if err == nil {
			_, err = os.Stat(v.Source)
		}
		if filepath.IsAbs(c.want) && (err != nil || v.Source != c.want) ||
			!filepath.IsAbs(c.want) && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s %s: got %q, %v; want %q", c.driver, c.name, v.Source, err, c.want)
		}
	}
}
