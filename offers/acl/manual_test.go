package acl

import (
	"fmt"
	"os"
	"regexp"
	"testing"
)

func TestManualListsEveryAction(t *testing.T) {
	text, err := os.ReadFile("../../deploy/docs/mesos/acls.md")
	if err != nil {
		t.Fatal(err)
	}
	for action, kind := range actions {
		row := regexp.MustCompile(fmt.Sprintf("(?m)^[|] `%s`.*[|].*`%s`", kind.objects, action))
		if !row.Match(text) {
			t.Errorf("acls.md does not list %s with the object field %s", action, kind.objects)
		}
	}
}
