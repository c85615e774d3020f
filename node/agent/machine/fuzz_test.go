package machine

import (
	"testing"

	"muster/offers/mesos"
)

// Every attribute that parses must have all its required protobuf fields.
func FuzzAttributes(f *testing.F) {
	for _, text := range []string{"rack:a", "level:1.5;ports:[1-9,20];kinds:{a,b}", `[{"name":"a","type":"TEXT","text":{"value":"b"}}]`, "a:[", "a:{", ":", "[", "n:NaN"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		all, err := Attributes(text)
		if err != nil {
			return
		}
		for _, a := range all {
			if err := mesos.CheckRequired(a); err != nil {
				t.Errorf("input %q produced attribute %v, which lacks a required field: %v", text, a, err)
			}
		}
	})
}
