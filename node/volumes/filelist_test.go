package volumes

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"

	"muster/node/volumes/wire"
)

func TestDamagedFileIsNamedAndStoredWithTheCopy(t *testing.T) {
	for want, damage := range map[string]func(*copyNode) error{
		`"a/1" is missing`:               func(n *copyNode) error { return os.Remove(n.path("a/1")) },
		`"b/1" is missing`:               func(n *copyNode) error { return os.Remove(n.path("b/1")) },
		`"a/2" has the wrong content`:    func(n *copyNode) error { return n.writeAt("a/2", "!", 0) },
		`"a/2" has 1 bytes instead of 6`: func(n *copyNode) error { return os.Truncate(n.path("a/2"), 1) },
		`"a/2" has the wrong type`:       func(n *copyNode) error { return os.Chmod(n.path("a/2"), 0o644) },
		`"a/new\x1b" was added`:          func(n *copyNode) error { return n.writeAt("a/new\x1b", "!", 0) },
		`"a/2" has the wrong content, and 1 more`: func(n *copyNode) error {
			return errors.Join(n.write("SECOND"), n.writeAt("a/0", "!", 0))
		},
	} {
		source, target := newCopyPair(t)
		target.mustFollow(source, 2)
		check(t, damage(target))
		_, err := target.call(wire.Request{Operation: wire.VerifyCopy})
		expectError(t, err, want)

		target.restart()
		state, err := target.call(wire.Request{Operation: wire.Check})
		if err != nil || !state.Damaged || !strings.Contains(state.Damage, want) {
			t.Errorf("got %+v, %v; want %s", state, err, want)
		}

		target.mustFollow(source, 3)
		state, err = target.call(wire.Request{Operation: wire.Check})
		if err != nil || state.Damaged || state.Damage != "" || state.Verified.IsZero() {
			t.Errorf("after the repair, got %+v, %v", state, err)
		}
	}
}

func TestPassReadsOnlyItsChangesForTheFileList(t *testing.T) {
	source, target := newCopyPair(t)
	check(t, source.addData("a/big", 4))
	target.mustFollow(source, 2)
	check(t, target.writeAt("a/big", "a pass that read this would fail", 0))

	for n, change := range []func() error{
		func() error { return source.writeAt("a/big", "across two chunks", 2<<20-5) },
		func() error { return os.Truncate(source.path("a/big"), 2<<20+100) },
		func() error { return source.writeAt("a/big", "after a hole", 6<<20) },
		func() error { return source.writeAt("a/big", string(make([]byte, 1<<20)), 1<<20) },
		func() error { return os.Rename(source.path("a/1"), source.path("a/3")) },
	} {
		check(t, change())
		target.mustFollow(source, int64(3+n))
	}
	_, err := target.call(wire.Request{Operation: wire.VerifyCopy})
	expectError(t, err, `damaged: "a/big" has the wrong content;`)
}

// A copy of release 0.6.0 has no list. After a rollback to it, the list was outdated.
func TestVerdictDoesNotDependOnTheFileList(t *testing.T) {
	for _, spoil := range []func(name string, earlier []byte) error{
		func(name string, _ []byte) error { return os.Remove(name) },
		func(name string, earlier []byte) error { return os.WriteFile(name, earlier, 0o600) },
		func(name string, _ []byte) error { return os.Truncate(name, 10) },
	} {
		source, target := newCopyPair(t)
		name := target.fileListPath(target.own[0])
		earlier, err := os.ReadFile(name)
		check(t, err)
		target.mustFollow(source, 2)
		check(t, spoil(name, earlier))
		_, err = target.call(wire.Request{Operation: wire.VerifyCopy})
		check(t, err)

		for _, want := range []string{wire.UnnamedDamage, `"a/1" is missing`} {
			check(t, os.Remove(target.path("a/1")))
			_, err = target.call(wire.Request{Operation: wire.VerifyCopy})
			expectError(t, err, want)
			target.mustFollow(source, 3)
		}
	}
}

func TestFileListIsDeletedWhenTheCopyIsUsedOrDeleted(t *testing.T) {
	_, target := newCopyPair(t)
	check(t, target.store.AdvanceForTask(target.own[:1], 3))
	check(t, target.store.Destroy(target.own[1]))
	for _, v := range target.own {
		if _, err := os.Stat(target.fileListPath(v)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the list of %s remains: %v", v.ID(), err)
		}
	}
}
