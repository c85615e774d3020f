package isolate

import "path/filepath"

// SandboxPath is the path of the sandbox inside a container, and its default working directory. Tasks receive it in
// MESOS_SANDBOX.
const SandboxPath = "/mnt/mesos/sandbox"

// UserAgent identifies the HTTP requests that the daemon makes on behalf of tasks: fetches and health checks. Endpoints
// that tasks may not call must also reject requests with this user agent.
const UserAgent = "muster-for-tasks"

// TmpDir returns the host path of a container's /tmp. dir is the driver's container directory.
func TmpDir(dir string, id ID) string { return filepath.Join(dir, string(id), "tmp") }

// ScratchDir returns the directory that stores a container's writes on top of its images. dir is the directory of the
// image store.
func ScratchDir(dir string, id ID) string {
	return filepath.Join(dir, "containers", string(id), "scratch")
}
