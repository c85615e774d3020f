package taskcgroup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate"
)

func TestFreezeActsOnTheCgroupOfTheTaskOnly(t *testing.T) {
	task, _ := newTask(t)
	root := t.TempDir()
	task.ExecutorCgroups["freezer"] = root
	id, dir := task.FreezerID(), filepath.Join(root, task.Path)
	if err := Freeze(id, true); !IsCgroup(id) || !errors.Is(err, isolate.ErrUnknownContainer) {
		t.Errorf("%s before it exists: got %v, want ErrUnknownContainer", id, err)
	}

	must(t, os.MkdirAll(dir, 0o755))
	must(t, Freeze(id, true))
	wantFile(t, filepath.Join(dir, "freezer.state"), "FROZEN")
	wantFile(t, filepath.Join(root, "freezer.state"), "")
	must(t, Freeze(id, false))
	wantFile(t, filepath.Join(dir, "freezer.state"), "THAWED")
}

func TestTaskWithoutCgroupsIsFrozenWithItsExecutor(t *testing.T) {
	if id := (Task{Executor: "e", Path: "pods/a"}).FreezerID(); id != "e" || IsCgroup(id) {
		t.Errorf("got %q, want the executor's container", id)
	}
}
