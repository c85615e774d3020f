package apparmor

import (
	"os"
	"path/filepath"
	"testing"
)

func TestProfileDeclaresTheABIIfTheHostHasIt(t *testing.T) {
	abi := filepath.Join(t.TempDir(), "3.0")
	if got := source(abi); got != rules {
		t.Errorf("without the file, the profile is\n%s", got)
	}

	if err := os.WriteFile(abi, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := source(abi); got != "abi \""+abi+"\",\n"+rules {
		t.Errorf("with the file, the profile is\n%s", got)
	}
}
