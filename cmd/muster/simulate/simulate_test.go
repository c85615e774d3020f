package simulate

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Old scripts may still pass the training flags. Each prints a warning, and the files that they name are neither read
// nor written.
func TestTrainingFlagsDoNothing(t *testing.T) {
	dir := t.TempDir()
	trace, weights := filepath.Join(dir, "usage.csv"), filepath.Join(dir, "weights.json")
	text := "task,time,cpu_used,cpu_limit\n"
	for i := range 40 {
		text += fmt.Sprintf("a,%d,1,4\n", 300*i)
	}
	if err := os.WriteFile(trace, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	c := simulateOversubscription()
	c.SetOut(&out)
	c.SetArgs([]string{"--trace", trace, "--train", weights, "--train-seeds", "0", "--weights", weights, "--hold-out"})
	if err := c.Execute(); err != nil {
		t.Fatal(err)
	}
	for _, flag := range []string{"train", "train-seeds", "weights", "hold-out"} {
		if !strings.Contains(out.String(), "--"+flag+" has been deprecated, it does nothing") {
			t.Errorf("no deprecation warning for --%s: %s", flag, out.String())
		}
	}
	if _, err := os.Stat(weights); err == nil {
		t.Error("a weights file was written unexpectedly")
	}
}
