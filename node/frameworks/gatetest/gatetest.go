package gatetest

import (
	_ "embed"
	"strings"
	"testing"

	"muster/offers/registry/gate"
)

// untagged lists the released fields that have no tag, because they are older than the tags or their parent has one. Each
// line has a type and then some of its fields.
//
//go:embed untagged.txt
var untagged string

// CheckTags fails the test for each new field of the records that has no tag.
func CheckTags(t *testing.T, records ...any) {
	t.Helper()
	released := map[string]bool{}
	for line := range strings.Lines(untagged) {
		owner, names, _ := strings.Cut(line, " ")
		for name := range strings.FieldsSeq(names) {
			released[owner+"."+name] = true
		}
	}
	fields, err := gate.Untagged(records...)
	if err != nil {
		t.Error(err)
	}
	for _, field := range fields {
		if !released[field] {
			t.Errorf(`%s is new, so an older leader would drop it: tag it since:"%d"; see package gate`,
				field, gate.Current)
		}
	}
}
