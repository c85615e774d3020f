package migrate

import (
	"slices"
	"testing"
)

func TestOnlyAnInstalledBinaryMayPassOnPurge(t *testing.T) {
	args := []string{"purge", "--grace", "30s"}
	if got := Arguments(args); !slices.Equal(got, args) {
		t.Errorf("typed by a user: got %q", got)
	}
	t.Setenv("_MUSTER_HANDOVER", `{"installed_path":"/usr/bin/muster"}`)
	if got, want := Arguments(args), []string{"node", "purge", "--grace", "30s"}; !slices.Equal(got, want) {
		t.Errorf("passed on: got %q, want %q", got, want)
	}
}
