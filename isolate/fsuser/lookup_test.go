package fsuser

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const fakeGetent = `#!/bin/sh
echo "$*" >>"$0.log"
case "$*" in
"passwd ann" | "passwd 5001" | "passwd ANN") echo 'ann:*:5001:5000::/home/ann:/bin/sh' ;;
"group staff") echo 'staff:*:5100:' ;;
"initgroups ann") echo 'ann                   20 5100' ;;
"initgroups bob") echo 'bob                   5100' ;;
"passwd broken") exit 1 ;;
*) exit 2 ;;
esac
`

func fakeAccounts(t *testing.T, nsswitch string) *accounts {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"passwd": "root:x:0:0::/root:/bin/sh\nbob:x:1000:1000::/:/bin/sh", "group": "root:x:0:\nlocal:x:20:ann\n",
		"nsswitch.conf": nsswitch, "getent": fakeGetent,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return &accounts{etc: dir, getent: filepath.Join(dir, "getent")}
}

func TestLookupFollowsNsswitch(t *testing.T) {
	a := fakeAccounts(t, "passwd: files sss\ngroup:  files sss\n")
	for spec, want := range map[string]User{
		"ann":       {5001, 5000, []int{20, 5100}},
		"5001":      {5001, 5000, []int{20, 5100}},
		"bob":       {1000, 1000, []int{5100}},
		"bob:staff": {1000, 5100, []int{}},
		"777":       {777, 0, []int{}},
	} {
		if got, err := a.lookup(spec); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("lookup(%q) = %v, %v, want %v", spec, got, err, want)
		}
	}
	// ACLs match users by name, so a different spelling of a name must not resolve to the same user.
	for name, want := range map[string]bool{"ann": true, "bob": true, "ANN": false, "5001": false, "eve": false} {
		if got := a.known(name); got != want {
			t.Errorf("known(%q) = %t", name, got)
		}
	}
	if _, err := a.lookup("broken"); err == nil || !strings.Contains(err.Error(), "getent passwd: exit status 1") {
		t.Errorf("lookup with a failing getent returned %v, want getent's exit status", err)
	}
}

func TestLookupRunsNoProgramForLocalFiles(t *testing.T) {
	a := fakeAccounts(t, "passwd: files # sss\ngroup: files\n")
	if _, err := a.lookup("bob"); err != nil || a.known("ann") {
		t.Errorf("lookup(bob) returned %v and known(ann) = %t, want nil and false", err, a.known("ann"))
	}
	if calls, err := os.ReadFile(a.getent + ".log"); err == nil {
		t.Errorf("expected no calls to getent, got: %s", calls)
	}
}

func TestLookupSeesChangedFilesImmediately(t *testing.T) {
	a := fakeAccounts(t, "")
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(a.etc, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want User) {
		t.Helper()
		if got, err := a.lookup("bob"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("lookup(bob) = %v, %v, want %v", got, err, want)
		}
	}

	expect(User{1000, 1000, []int{}})
	write("group", "local:x:20:bob\n")
	expect(User{1000, 1000, []int{20}})
	write("passwd", "bob:x:1001:1000::/:/bin/sh\n")
	expect(User{1001, 1000, []int{20}})
	write("passwd", "")
	if a.known("bob") {
		t.Error("a deleted user is still known")
	}
}

func TestLookupResultsShareNoMemory(t *testing.T) {
	a := fakeAccounts(t, "passwd: files sss\n")
	for range 2 {
		got, err := a.lookup("ann")
		if err != nil || !reflect.DeepEqual(got.Groups, []int{20}) {
			t.Fatalf("lookup(ann) = %v, %v, want the group 20", got, err)
		}
		got.Groups[0] = 0
	}
}
