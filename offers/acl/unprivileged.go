package acl

import "slices"

// UnprivilegedUser is the only Linux user as which a user that is limited to a group may run tasks without an image.
// Such tasks use the node's file system.
const UnprivilegedUser = "nobody"

// IsUnprivilegedParameter reports whether a Docker parameter affects only its own container.
func IsUnprivilegedParameter(key string) bool {
	return slices.Contains([]string{
		"add-host", "cap-drop", "detach", "dns", "dns-opt", "dns-option", "dns-search", "entrypoint", "env", "expose",
		"group-add", "hostname", "init", "label", "log-driver", "log-opt", "name", "read-only", "rm",
		"security-opt", "shm-size", "stop-signal", "tmpfs", "ulimit", "user", "workdir",
		"interactive", "pids-limit", "cpuset-cpus", "gpus", "timezone-file",
	}, key)
}
