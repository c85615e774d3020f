package executor

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

func readHostFile(t *testing.T, frameworkID, nodeName, file string) string {
	t.Helper()
	etc := t.TempDir()
	if err := writeHostFiles(etc, frameworkID, nodeName); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(etc, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestMachineIDIsStableAndUnique(t *testing.T) {
	id := func(frameworkID, nodeName string) string { return readHostFile(t, frameworkID, nodeName, "machine-id") }
	first := id("f", "a")
	if !regexp.MustCompile(`^[0-9a-f]{32}\n$`).MatchString(first) {
		t.Errorf("machine ID %q is malformed", first)
	}
	if first != id("f", "a") || first == id("f", "b") || first == id("g", "a") {
		t.Error("the machine ID must depend on exactly the cluster and the node")
	}
}

func TestLocalTimeIsUTC(t *testing.T) {
	location, err := time.LoadLocationFromTZData("", []byte(readHostFile(t, "f", "a", "localtime")))
	if err != nil {
		t.Fatal(err)
	}
	if name, offset := time.Now().In(location).Zone(); name != "UTC" || offset != 0 {
		t.Errorf("the zone is %s%+d", name, offset)
	}
}
