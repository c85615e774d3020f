package outputs

import (
	"fmt"
	"path/filepath"

	"muster/isolate/logs"
)

// Rules holds the default size limits for containers' output files. The zero value means no limit.
// Mesos: src/slave/container_loggers/lib_logrotate.cpp.
type Rules struct{ Stdout, Stderr logs.Limit }

// ForCommand returns the rules for one command, with the overrides from its CONTAINER_LOGGER_* environment variables
// applied.
func (r Rules) ForCommand(env map[string]string) (Rules, error) {
	for kind, limit := range map[string]*logs.Limit{"STDOUT": &r.Stdout, "STDERR": &r.Stderr} {
		sizeName, optionsName := "CONTAINER_LOGGER_MAX_"+kind+"_SIZE", "CONTAINER_LOGGER_LOGROTATE_"+kind+"_OPTIONS"
		var err error
		if *limit, err = limit.WithOverrides(env[sizeName], ""); err != nil {
			return r, fmt.Errorf("environment variable %s: %w", sizeName, err)
		}
		if *limit, err = limit.WithOverrides("", env[optionsName]); err != nil {
			return r, fmt.Errorf("environment variable %s: %w", optionsName, err)
		}
	}
	return r, nil
}

// File is the stdout or stderr file of a container.
type File struct {
	root  string // an ancestor of dir that tasks cannot move or replace
	dir   string
	name  string // file name within dir
	path  string // dir and name
	limit logs.Limit
}

// Files returns the output files in the sandbox dir that have a size limit. root is a directory that contains dir and
// whose path no task can change.
func (r Rules) Files(root, dir string, env map[string]string) []File {
	rules, err := r.ForCommand(env)
	if err != nil {
		rules = r // invalid values are rejected at launch; a running task gets the defaults
	}
	var all []File
	for name, limit := range map[string]logs.Limit{"stdout": rules.Stdout, "stderr": rules.Stderr} {
		if limit.Size > 0 {
			all = append(all, File{root, dir, name, filepath.Join(dir, name), limit})
		}
	}
	return all
}
