package writable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"muster/isolate"
)

const testID = "6ba7b810-9dad-41d1-80b4-00c04fd430c8"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// reuses acquires the layer, writes to it, and reports whether an earlier write was there.
func reuses(t *testing.T, l *Layers, container isolate.ID, image string) bool {
	t.Helper()
	must(t, os.MkdirAll(isolate.ScratchDir(l.store, container), 0o700))
	dir, err := l.Acquire(t.Context(), testID, container, image)
	must(t, err)
	return os.IsExist(os.Mkdir(filepath.Join(dir, "written"), 0o700))
}

func TestLayerLastsUntilItIsDeletedOrItsImageChanges(t *testing.T) {
	l := New(t.TempDir())
	must(t, os.Mkdir(filepath.Join(l.store, "part"), 0o700))
	reuses(t, l, "a", "one")
	if must(t, l.Delete(testID)); !reuses(t, l, "a", "one") {
		t.Error("a layer was deleted while in use")
	}
	if must(t, New(l.store).Release("a")); !reuses(t, l, "b", "one") {
		t.Error("the next container lacks the files")
	}
	if reuses(t, l, "b", "two") || reuses(t, l, "b", "one") {
		t.Error("the files outlasted their image")
	}
	if must(t, errors.Join(l.Release("b"), l.Delete(testID))); reuses(t, l, "c", "one") {
		t.Error("a deleted layer was reused")
	}
	if must(t, errors.Join(Discard(isolate.ScratchDir(l.store, "c"), testID), l.Release("c"))); reuses(t, l, "d", "one") {
		t.Error("a discarded layer was reused")
	}
}

func TestAcquireRejectsLayerInUseAndInvalidID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(t.TempDir())
		reuses(t, l, "a", "one")
		for id, want := range map[string]error{testID: errInUse, "/../x": isolate.ErrStart} {
			if _, err := New(l.store).Acquire(t.Context(), id, "b", "one"); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", id, err, want)
			}
		}
	})
}
