package migrate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/isolate/runc/state"
	"muster/node/config"
)

// OldContainers returns the executor IDs of the running containers that a release before 0.7.0 has started. No
// migration can reach their processes. It recognizes them because they did not record the default seccomp filter, so it
// misses the privileged ones and those with another profile.
func OldContainers(node config.Config) (executors []string, _ error) {
	entries, err := os.ReadDir(node.ContainerDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		// A container without these files is starting, being removed, or reported by the daemon as damaged.
		dir := state.Dir(filepath.Join(node.ContainerDir(), e.Name()))
		task, _ := dir.ReadTask()
		started, _ := dir.ReadStart()
		if task == nil || started == nil || task.Parent != nil || !started.Alive() {
			continue
		}
		if task.Seccomp && len(task.Rights.Filter) == 0 {
			executors = append(executors, executorOf(task))
		}
	}
	slices.Sort(executors)
	return executors, nil
}

// executorOf returns the container's ID if its sandbox is not at .../executors/ID/runs/CONTAINER.
func executorOf(task *state.Task) string {
	executorDir, found := strings.CutSuffix(task.Sandbox, "/runs/"+task.ID)
	if !found {
		return task.ID
	}
	return filepath.Base(executorDir)
}
