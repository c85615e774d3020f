package cluster

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest"
)

// This test injects about twenty seconds of faults with a fixed seed. Use deploy/faults for longer runs.
func TestFaultsViolateNoInvariant_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	program := filepath.Join(t.TempDir(), "faults")
	if out, err := exec.Command("go", "build", "-trimpath", "-o", program, "../../faults").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	out, err := exec.CommandContext(t.Context(), program, "--seed", "5", "--duration", "20s", "--nodes", "4",
		"--muster", e2e.Binary, "--other", e2e.OtherBinary(t)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, nothing := range []string{"faults: none", "registry: none", " 0 ran", "samples of leaders: 0"} {
		if strings.Contains(string(out), nothing) {
			t.Errorf("the fault run did not exercise the cluster: its summary contains %s", nothing)
		}
	}
	t.Logf("%s", out)
}
