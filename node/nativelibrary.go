package node

import (
	"os"
	"path/filepath"
	"strings"
)

// findNativeLibrary returns the path of muster's libmesos.so for executors, or "" if there is none. It looks where
// the daemon's own environment points, next to its binary, and in ../lib from there, as the package installs it.
func findNativeLibrary() string {
	candidates := []string{os.Getenv("MESOS_NATIVE_JAVA_LIBRARY")}
	if binary, err := os.Executable(); err == nil {
		dir := filepath.Dir(binary)
		candidates = append(candidates, filepath.Join(dir, "libmesos.so"), filepath.Join(dir, "../lib/libmesos.so"))
	}
	for _, path := range candidates {
		invisible := strings.HasPrefix(path, "/tmp/") || strings.HasPrefix(path, "/run/") // containers have their own copies of these directories
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && filepath.IsAbs(path) && !invisible {
			return path
		}
	}
	return ""
}
