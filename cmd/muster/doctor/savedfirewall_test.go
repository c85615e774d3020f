package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestRemedyRemovesOnlyOwnTablesFromSavedFirewall(t *testing.T) {
	const body = " {\n\tchain input {\n\t\tiifname \"muster0\" accept\n\t}\n}\n"
	const other = "table inet filter" + body
	file := filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(file, []byte("table ip muster0"+body+other+"table bridge muster-a"+body+"table ip6 muster0"+body), 0o600); err != nil {
		t.Fatal(err)
	}
	files := []string{file, file + ".missing"}
	found := examineSavedFirewall(files)
	if len(found) != 1 {
		t.Fatalf("findings = %v, want one", found)
	}
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", strings.Split(found[0].Do, "`")[1]).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", found[0].Do, err, out)
	}
	if got, err := os.ReadFile(file); err != nil || string(got) != other || examineSavedFirewall(files) != nil {
		t.Errorf("after the remedy, the file is %q (%v), want %q and no finding", got, err, other)
	}
}
