package localdata

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// CheckClosed fails if a process has a file of the tree open for both reading and writing, as databases do. It sees
// only the processes that this user may inspect, and only on Linux.
func (t *Tree) CheckClosed() error {
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, fd := range descriptors {
		name, err := os.Readlink(fd)
		if err != nil || !contains(t.Path, name) || strings.HasPrefix(filepath.Base(name), ".") { // an editor's swap file
			continue
		}
		link, linkErr := os.Lstat(fd)
		open, openErr := os.Stat(fd)
		local, localErr := os.Stat(name) // in a container, the same name is another file
		if linkErr == nil && openErr == nil && localErr == nil && link.Mode()&0o600 == 0o600 && os.SameFile(open, local) {
			return fmt.Errorf("process %s is using %s: stop it first", strings.Split(fd, "/")[2], name)
		}
	}
	return nil
}

func contains(dir, name string) bool {
	relative, err := filepath.Rel(dir, name)
	return err == nil && filepath.IsLocal(relative)
}
