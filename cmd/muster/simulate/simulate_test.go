package simulate

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSimulationReportsSavingsForATrace(t *testing.T) {
	trace := filepath.Join(t.TempDir(), "usage.csv")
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
	c.SetArgs([]string{"--trace", trace})
	if err := c.Execute(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(strings.ToLower(out.String()), "savings") {
		t.Errorf("got no savings:\n%s", &out)
	}
}
