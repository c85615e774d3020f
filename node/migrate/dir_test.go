package migrate

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/lib/durable"
	"muster/isolate/runc/state"
	"muster/node/config"
	"muster/p2p/identity"
)

const (
	guardedVolumes = `{"volumes":{"db/a (needs 0.4.0)":{"marker":"M (needs 0.4.0)"},"db/b":{"marker":"N (needs 0.4.0)","x":1}},` +
		`"disks":{"/d":"/d (the disk holds deleted volumes: upgrade muster, or delete .muster-trash-* on it)"},"unknown":2}`
	plainVolumes = `{"volumes":{"db/a (needs 0.4.0)":{"marker":"M"},"db/b":{"marker":"N","x":1}},` +
		`"disks":{"/d":"/d"},"unknown":2}`
)

func volumesFile(node config.Config) string { return filepath.Join(node.AgentDir(), "volumes.json") }

func expectContent(t *testing.T, file, want string) {
	t.Helper()
	if got, err := durable.ReadVerified(file); err != nil || string(got) != want {
		t.Errorf("%s: got %s, %v, want %s", filepath.Base(file), got, err, want)
	}
}

// convertOnce runs a step twice, and checks that only the first run changes something.
func convertOnce(t *testing.T, node config.Config, step func(config.Config) (bool, error)) {
	t.Helper()
	for _, want := range []bool{true, false} {
		if changed, err := step(node); err != nil || changed != want {
			t.Fatalf("got changed = %t, %v, want %t", changed, err, want)
		}
	}
}

func TestVolumeGuardsAreRemovedFromBothCopies(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	writeFile(t, volumesFile(node), []byte(guardedVolumes))
	writeFile(t, volumesFile(node)+durable.CopySuffix, []byte(guardedVolumes))
	convertOnce(t, node, removeVolumeGuards)
	expectContent(t, volumesFile(node), plainVolumes)
	expectContent(t, volumesFile(node)+durable.CopySuffix, plainVolumes)
}

func TestJoinSecretSurvivesOnlyAsTheDevToken(t *testing.T) {
	node := oldNode(t)
	file := filepath.Join(node.Dir, "token")
	if err := SaveDevToken(node, file); err != nil {
		t.Fatal(err)
	}
	convertOnce(t, node, deleteJoinSecret)
	if err := SaveDevToken(node, file); err != nil {
		t.Fatal(err)
	}

	readToken := func(file string) identity.Token {
		text, err := os.ReadFile(file)
		token, parseErr := identity.ParseToken(string(text))
		if err := errors.Join(err, parseErr); err != nil {
			t.Fatal(err)
		}
		return token
	}
	got, want := readToken(file), readToken(filepath.Join(node.IdentityDir(), "token"))
	if got.Digest != want.Digest || !bytes.Equal(got.Secret, want.Secret) {
		t.Errorf("got the token %v, want %v", got, want)
	}
	if text, err := os.ReadFile(membershipFile(node)); err != nil || bytes.Contains(text, []byte(`"secret"`)) {
		t.Errorf("got the membership %s, %v", text, err)
	}
	if _, err := identity.Load(node.IdentityDir()); err != nil {
		t.Error(err)
	}
}

func TestSecretFilesAreDeleted(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	file := filepath.Join(node.Dir, "volume-secrets", "container", "0")
	writeFile(t, file, []byte("secret"))
	convertOnce(t, node, deleteSecretFiles)
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want no file", err)
	}
}

func TestAddressIsPinnedOnlyIfTheMachineUsesMuster(t *testing.T) {
	const own, other = "nameserver 127.0.0.1\n", "nameserver 10.0.0.1\nsearch example\n"
	for name, c := range map[string]struct {
		before, now string // the machine's resolv.conf
		want        map[string]string
	}{
		"pointed at muster":      {own + other, own, map[string]string{"dns": "127.0.0.1"}},
		"no longer":              {own + other, other, nil},
		"another resolver since": {other, own, nil},
	} {
		t.Run(name, func(t *testing.T) {
			node, machineFile := config.Config{Dir: t.TempDir()}, filepath.Join(t.TempDir(), "resolv.conf")
			writeFile(t, machineFile, []byte(c.now))
			writeFile(t, node.SavedSettingsFile(), []byte("{}"))
			writeFile(t, node.NetworkDir()+".resolv.conf", []byte(own+c.before))
			if _, err := pinResolverOf(machineFile, node); err != nil {
				t.Fatal(err)
			}
			expectSavedAfterMigration(t, node, c.want)
			expectContent(t, node.NetworkDir()+".resolv.conf", own+other)
		})
	}
}

func TestDaemonStartsOnReadOnlyDiskAndConvertsLater(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	isolatetest.SmallDisk(t, node.Dir, "size=1m")
	if err := os.CopyFS(node.Dir, os.DirFS(oldNode(t).Dir)); err != nil {
		t.Fatal(err)
	}
	writeFile(t, pinnedFile(node), nil)
	writeFile(t, volumesFile(node), []byte(guardedVolumes))
	writeFile(t, filepath.Join(node.Dir, "volume-secrets", "container", "0"), nil)
	migrate := func(mountFlags uintptr, wantFailures int) {
		t.Helper()
		var log bytes.Buffer
		err := unix.Mount("", node.Dir, "", unix.MS_REMOUNT|mountFlags, "")
		if err := errors.Join(err, Dir(node.Dir, slog.New(slog.NewTextHandler(&log, nil)))); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(log.String(), "level=ERROR"); got != wantFailures {
			t.Errorf("got %d failures, want %d:\n%s", got, wantFailures, &log)
		}
	}
	migrate(unix.MS_RDONLY, 3)
	expectContent(t, volumesFile(node), guardedVolumes)
	migrate(0, 0)
	expectContent(t, volumesFile(node), plainVolumes)
	migrate(unix.MS_RDONLY, 0)
}

func TestOnlyRunningContainersWithoutAFilterAreOld(t *testing.T) {
	node := config.Config{Dir: t.TempDir()}
	ticks, _ := state.StartTime(os.Getpid())
	for id, task := range map[string]state.Task{
		"old": {Seccomp: true}, "exited": {Seccomp: true}, "nested": {Seccomp: true, Parent: &state.Parent{}},
		"current": {Seccomp: true, Rights: state.Privileges{Filter: []byte{1}}}, "privileged": {},
	} {
		task.ID, task.Sandbox = id, "/executors/web-"+id+"/runs/"+id
		started := state.StartRecord{PID: os.Getpid(), StartTime: ticks}
		if id == "exited" {
			started.StartTime++
		}
		writeFile(t, filepath.Join(node.ContainerDir(), id, "task.json"), encodeJSON(t, task))
		writeFile(t, filepath.Join(node.ContainerDir(), id, "start.json"), encodeJSON(t, started))
	}
	writeFile(t, filepath.Join(node.ContainerDir(), ".spare"), nil)
	if got, err := OldContainers(node); err != nil || !slices.Equal(got, []string{"web-old"}) {
		t.Errorf("got %v, %v, want only web-old", got, err)
	}
}
