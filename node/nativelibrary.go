package node

import (
	"os"
	"path/filepath"
	"strings"
)

// findNativeLibrary returns the path of muster's libmesos.so for executors, or "" if there is none. It checks
// $MESOS_NATIVE_JAVA_LIBRARY, the directory of the installed binary, and ../lib relative to that directory, where the
// package installs the library.
func (n *Node) findNativeLibrary() string {
	candidates := []string{os.Getenv("MESOS_NATIVE_JAVA_LIBRARY")}
	if binary, err := n.machine.Trial.InstalledPath(); err == nil {
		dir := filepath.Dir(binary)
		candidates = append(candidates, filepath.Join(dir, "libmesos.so"), filepath.Join(dir, "../lib/libmesos.so"))
	}
	for _, path := range candidates {
		// Containers have their own /tmp and /run, so they cannot see a library there.
		invisible := strings.HasPrefix(path, "/tmp/") || strings.HasPrefix(path, "/run/")
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && filepath.IsAbs(path) && !invisible {
			return path
		}
	}
	return ""
}
