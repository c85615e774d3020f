package main

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every command pays for the initialization of all packages. Unlike time, allocations do not depend on the machine.
func TestPackageInitializationIsCheap(t *testing.T) {
	const maxTotal, maxPerOwnPackage = 65_000, 2_000
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.list=^$")
	// Each processor that initialization happens to run on caches spans of its own, which count as used heap.
	cmd.Env = []string{"GODEBUG=inittrace=1,gctrace=1", "GOMAXPROCS=1"}
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}
	if strings.Contains(string(trace), "gc 1 @") {
		t.Error("the garbage collector ran during initialization: see package startupgc")
	}
	total := 0
	for _, m := range regexp.MustCompile(`(?m)^init (\S+) .* (\d+) allocs$`).FindAllStringSubmatch(string(trace), -1) {
		count, _ := strconv.Atoi(m[2]) // the pattern matches only digits
		total += count
		if strings.HasPrefix(m[1], "muster/") && count > maxPerOwnPackage {
			t.Errorf("initializing %s takes %d allocations, want at most %d: build large tables and "+
				"regular expressions on first use", m[1], count, maxPerOwnPackage)
		}
	}
	if total == 0 || total > maxTotal {
		t.Errorf("initialization takes %d allocations, want at most %d:\n%s", total, maxTotal, trace)
	}
}
