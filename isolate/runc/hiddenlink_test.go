package runc

import (
	"errors"
	"os"
	"slices"
	"testing"

	"muster/isolate/runc/state"
)

func TestHiddenLinkIsResolvedForEachContainer(t *testing.T) {
	dir := t.TempDir()
	host, err := newHostRoot([]string{dir + "/key"})
	var task state.Task
	err = errors.Join(err, os.WriteFile(dir+"/new", nil, 0o600), os.Symlink("new", dir+"/key"), host.addMounts(&task))
	if err != nil || !slices.Contains(task.Masked, dir+"/new") {
		t.Errorf("masked %v, error %v", task.Masked, err)
	}
}
