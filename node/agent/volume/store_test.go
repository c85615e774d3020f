package volume

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/isolate/isolatetest"
	"muster/offers/mesos"
	"muster/offers/resource"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want one that contains %q", err, text)
	}
}

func mountDisk(root string) *mesos.Resource_DiskInfo_Source {
	return &mesos.Resource_DiskInfo_Source{
		Type: mesos.Resource_DiskInfo_Source_MOUNT.Enum(), Mount: &mesos.Resource_DiskInfo_Source_Mount{Root: &root},
	}
}

func pathDisk(root string) *mesos.Resource_DiskInfo_Source {
	root = filepath.Join(root, "below")
	return &mesos.Resource_DiskInfo_Source{
		Type: mesos.Resource_DiskInfo_Source_PATH.Enum(), Path: &mesos.Resource_DiskInfo_Source_Path{Root: &root},
	}
}

// machine is a work directory with the disks that an agent is configured to have.
type machine struct {
	t   *testing.T
	cfg Config
}

func newMachine(t *testing.T, sources ...*mesos.Resource_DiskInfo_Source) *machine {
	var disks []*mesos.Resource
	for _, source := range sources {
		disks = append(disks, &mesos.Resource{
			Name: new("disk"), Type: mesos.Value_SCALAR.Enum(),
			Scalar: &mesos.Value_Scalar{Value: proto.Float64(10)}, Disk: &mesos.Resource_DiskInfo{Source: source},
		})
	}
	own, err := resource.FromProto(disks)
	must(t, err)
	return &machine{t, Config{
		WorkDir: t.TempDir(), Node: "n1", Resources: own, Fstab: filepath.Join(t.TempDir(), "fstab"),
		Log: slog.New(slog.DiscardHandler),
	}}
}

func (m *machine) volume(id string, source *mesos.Resource_DiskInfo_Source) Volume {
	return FromResource(m.cfg.WorkDir, &mesos.Resource{
		Reservations: []*mesos.Resource_ReservationInfo{{Role: new("db")}},
		Disk: &mesos.Resource_DiskInfo{
			Source: source, Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id},
		},
	})
}

// boot opens a Store as a restarted daemon would. The given volumes stand for those in the daemon's journal.
func (m *machine) boot(volumes ...Volume) *Store {
	m.t.Helper()
	cfg := m.cfg
	cfg.Volumes = volumes
	s, err := Open(cfg)
	must(m.t, err)
	s.Check()
	return s
}

func verify(s *Store, v Volume) error { return s.Verify(Mounts([]Volume{v})) }

// newDisk mounts a new file system of the given type and returns its path. Use plug to mount it elsewhere.
func newDisk(t *testing.T, kind string) string {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	must(t, unix.Mount("muster-test", dir, kind, 0, ""))
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func plug(t *testing.T, disk, at string) (unplug func()) {
	must(t, unix.Mount(disk, at, "", unix.MS_BIND, ""))
	mounted := true
	unplug = func() {
		if mounted {
			mounted = false
			must(t, unix.Unmount(at, unix.MNT_DETACH))
		}
	}
	t.Cleanup(unplug)
	return unplug
}

func TestVolumeOnAbsentDiskIsUnavailableUntilDiskReturns(t *testing.T) {
	sources := map[string]func(string) *mesos.Resource_DiskInfo_Source{"MOUNT": mountDisk, "PATH": pathDisk}
	for _, kind := range []string{"tmpfs", "ramfs"} { // ramfs has no extended attributes
		for name, source := range sources {
			t.Run(kind+"/"+name, func(t *testing.T) { testAbsentDisk(t, kind, source) })
		}
	}
}

func testAbsentDisk(t *testing.T, kind string, source func(string) *mesos.Resource_DiskInfo_Source) {
	at, disk := t.TempDir(), newDisk(t, kind)
	unplug := plug(t, disk, at)
	m := newMachine(t, source(at))
	v := m.volume("v", source(at))
	must(t, m.boot().Create(v))
	if empty, err := isEmpty(v.Dir); !empty {
		t.Fatalf("a new volume is not empty (%v)", err)
	}
	must(t, os.WriteFile(filepath.Join(v.Dir, "data"), nil, 0o600))

	unplug()
	must(t, os.WriteFile(filepath.Join(at, "unrelated"), nil, 0o600))
	s := m.boot(v)
	wantError(t, verify(s, v), "no disk is mounted at "+at)
	wantError(t, s.Destroy(v), "no disk is mounted at "+at)
	wantError(t, s.Create(m.volume("new", source(at))), "no disk is mounted at "+at)
	if left, _ := os.ReadDir(at); len(left) != 1 {
		t.Errorf("the bare mount point holds %v, want only the unrelated file", left)
	}
	if p := s.Check(); len(p) != 1 || p[0].Volume != "v" || !strings.Contains(p[0].Advice, "volume accept n1 v`") {
		t.Errorf("Check() = %+v, want one problem for volume \"v\" that suggests `volume accept`", p)
	}

	unplug = plug(t, newDisk(t, kind), at)
	must(t, os.MkdirAll(v.Dir, 0o755))
	wantError(t, verify(s, v), "has been replaced")
	wantError(t, s.Destroy(v), "has been replaced")
	unplug()

	plug(t, disk, at)
	must(t, verify(s, v))
	if p := s.Check(); len(p) > 0 || !exists(filepath.Join(v.Dir, "data")) {
		t.Errorf("after the disk returned, Check() = %+v; want no problems and the data intact", p)
	}
	must(t, s.Destroy(v))
}

func TestReplacedDirectoryNeedsAccept(t *testing.T) {
	m := newMachine(t)
	v := m.volume("v", nil)
	s := m.boot()
	must(t, s.Create(v))
	must(t, os.Rename(v.Dir, v.Dir+".old"))
	wantError(t, verify(s, v), "does not exist")
	must(t, s.CheckDestroy(v))
	_, err := s.Accept("v")
	wantError(t, err, "is not a directory")

	must(t, os.Mkdir(v.Dir, 0o755))
	inside := v
	inside.Dir = filepath.Join(v.Dir, "shared", "with", "a", "pod")
	wantError(t, verify(m.boot(v), inside), "has been replaced")
	if _, err := s.Accept("other"); !errors.Is(err, ErrUnknown) {
		t.Errorf("accepting an unknown volume: got %v, want ErrUnknown", err)
	}
	_, err = s.Accept("v")
	must(t, err)
	must(t, verify(m.boot(v), v))
}

func TestUnusedDiskMustStayMounted(t *testing.T) {
	at := t.TempDir()
	m := newMachine(t, mountDisk(at))
	s := m.boot()
	unplug := plug(t, newDisk(t, "tmpfs"), at) // mount the disk after the daemon has started
	s.Check()
	unplug()
	must(t, os.Remove(at))
	if p := m.boot().Problems(); len(p) != 1 || p[0].Dir != at {
		t.Errorf("Problems() = %+v, want one problem for the directory %s", p, at)
	}
	must(t, os.Mkdir(at, 0o755))
	s, v := m.boot(), m.volume("v", mountDisk(at))
	wantError(t, s.Create(v), "no disk is mounted")
	_, err := s.Accept(at + "/")
	must(t, err)
	must(t, m.boot().Create(v))
}

func TestMistypedMountDiskIsRejected(t *testing.T) {
	_, err := Open(newMachine(t, mountDisk(filepath.Join(t.TempDir(), "typo"))).cfg)
	wantError(t, err, "typo")
}

func TestCreateRejectsDiskOfAnotherVolume(t *testing.T) {
	a, b, disk := t.TempDir(), t.TempDir(), newDisk(t, "tmpfs")
	m := newMachine(t, mountDisk(a), mountDisk(b))
	unplug := plug(t, disk, a)
	s := m.boot()
	must(t, s.Create(m.volume("first", mountDisk(a))))
	unplug()
	plug(t, disk, b)
	wantError(t, s.Create(m.volume("second", mountDisk(b))), "holds volume first")
}

func TestVolumesOfEarlierReleasesAreAdopted(t *testing.T) {
	at := filepath.Join(t.TempDir(), "my disk")
	must(t, os.Mkdir(at, 0o755))
	m := newMachine(t, mountDisk(at))
	whole, plain, lost := m.volume("whole", mountDisk(at)), m.volume("plain", nil), m.volume("lost", nil)
	must(t, plain.makeDirectory())
	s := m.boot(whole, plain, lost)
	must(t, verify(s, plain))
	wantError(t, verify(s, lost), "does not exist")
	wantError(t, verify(s, whole), "empty and not a mount point")

	// If fstab lists a disk that is not mounted, stray files in the mount point must not make the disk appear to be
	// mounted.
	must(t, os.Remove(filepath.Join(m.cfg.WorkDir, RecordsFile)))
	must(t, os.WriteFile(filepath.Join(at, "stray"), nil, 0o600))
	line := "# disks\nLABEL=data " + strings.ReplaceAll(at, " ", `\040`) + "/ ext4 nofail 0 2\n"
	must(t, os.WriteFile(m.cfg.Fstab, []byte(line), 0o600))
	s = m.boot(whole, plain)
	wantError(t, verify(s, whole), "no disk is mounted")
	plug(t, newDisk(t, "tmpfs"), at)
	must(t, verify(s, whole))

	plug(t, newDisk(t, "tmpfs"), at)
	wantError(t, verify(m.boot(whole, plain), whole), "has been replaced")
}
