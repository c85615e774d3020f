package acl

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestManualListsEveryAction(t *testing.T) {
	text, err := os.ReadFile("../../deploy/docs/acls.md")
	if err != nil {
		t.Fatal(err)
	}
	for action, kind := range actions {
		if row := fmt.Sprintf("| `%s` | `%s` |", action, kind.objects); !strings.Contains(string(text), row) {
			t.Errorf("acls.md lacks the row %s", row)
		}
	}
}
