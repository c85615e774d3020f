package fsuser

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

func TestDoEnforcesReadPermissions(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SETUID, unix.CAP_SETGID)
	nobody, err := Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	secret, shared := filepath.Join(dir, "secret"), filepath.Join(dir, "shared")
	for path, mode := range map[string]fs.FileMode{secret: 0o600, shared: 0o640} {
		if err := errors.Join(os.WriteFile(path, nil, mode), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for d := dir; d != "/" && d != os.TempDir(); d = filepath.Dir(d) {
		if err := os.Chmod(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(shared, 0, 12345); err != nil {
		t.Fatal(err)
	}
	if err := nobody.Do(func() error { return open(secret) }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("opening root's file as nobody returned %v, want ErrPermission", err)
	}
	if err := nobody.Do(func() error { return open(shared) }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("opening another group's file as nobody returned %v, want ErrPermission", err)
	}
	member := User{UID: nobody.UID, GID: nobody.GID, Groups: []int{12345}}
	if err := member.Do(func() error { return open(shared) }); err != nil {
		t.Errorf("a member of the file's group failed to open it: %v", err)
	}
	for range 50 { // check repeatedly that no thread has kept the user's credentials
		if err := open(secret); err != nil {
			t.Fatalf("the daemon's own user failed to open the file: %v", err)
		}
	}
}

func TestDoCreatesFilesOwnedByUser(t *testing.T) {
	isolatetest.Need(t, unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_CHOWN)
	dir := t.TempDir()
	if err := os.Chown(dir, 1234, 5678); err != nil {
		t.Fatal(err)
	}
	root, err := os.OpenRoot(dir) // open the directory first, because the user may not be able to reach it
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	err = User{UID: 1234, GID: 5678}.Do(func() error { return root.WriteFile("made", nil, 0o600) })
	if err != nil {
		t.Fatal(err)
	}
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, "made"), &st); err != nil || st.Uid != 1234 || st.Gid != 5678 {
		t.Errorf("file is owned by %d:%d, want 1234:5678 (%v)", st.Uid, st.Gid, err)
	}
}

func TestDoReturnsPanicAsError(t *testing.T) {
	for _, u := range []User{{UID: os.Geteuid()}, {UID: 65534, GID: 65534}} {
		if u.UID != os.Geteuid() && os.Geteuid() != 0 {
			continue
		}
		err := u.Do(func() error { panic("broken archive") })
		if err == nil || !strings.Contains(err.Error(), "broken archive") {
			t.Errorf("user %d: %v", u.UID, err)
		}
	}
}

func TestLookupAcceptsNamesAndNumbers(t *testing.T) {
	if u, err := Lookup(""); err != nil || u.UID != 0 {
		t.Errorf(`"": %+v %v`, u, err)
	}
	if u, err := Lookup("4711"); err != nil || u.UID != 4711 {
		t.Errorf("4711: %+v %v", u, err)
	}
	if _, err := Lookup("no-such-user"); err == nil || !strings.Contains(err.Error(), "no-such-user") {
		t.Errorf("unknown user: got %v, want an error that names the user", err)
	}
}
