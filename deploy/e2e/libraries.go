package e2e

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var linkedLibrary = regexp.MustCompile(`(/\S+) \(0x`)

// SharedLibraries returns this machine's files that some programs load, by their paths in an image. An image has no
// ld.so.cache, so a library from outside the system's directories, such as a newer compiler's, goes to /usr/lib.
func SharedLibraries(t *testing.T, programs ...string) map[string]string {
	t.Helper()
	linked, err := exec.Command("ldd", programs...).Output()
	if err != nil {
		t.Fatalf("list the shared libraries of %s: %v", strings.Join(programs, ", "), err)
	}

	sources := map[string]string{}
	for _, match := range linkedLibrary.FindAllStringSubmatch(string(linked), -1) {
		source := match[1]
		if strings.HasPrefix(strings.TrimPrefix(source, "/usr"), "/lib") {
			sources[source] = source
		} else {
			sources["/usr/lib/"+filepath.Base(source)] = source
		}
	}
	return sources
}
