package driver

import (
	"bytes"
	"testing"

	"muster/node/client"
)

// Entries survive a round trip, and invalid input does not cause a panic.
func FuzzEntries(f *testing.F) {
	const version = "6ba7b810-9dad-11d1-80b4-00c04fd430c8"
	mesos, err := appendEntry(nil, client.Variable{Name: "n", Value: []byte("v"), Version: version})
	if err != nil || !bytes.HasPrefix(mesos, []byte("\n\x01n\x12\x10\x6b\xa7\xb8\x10")) || !bytes.HasSuffix(mesos, []byte("\x1a\x01v")) {
		f.Fatalf("%q, %v", mesos, err)
	}
	f.Add(mesos)
	f.Add([]byte("\x12\x01x")) // the UUID is too short
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := parseEntry(b)
		if err != nil {
			return
		}
		again, err := appendEntry(nil, v)
		if w, bad := parseEntry(again); err != nil || bad != nil || w.Name != v.Name || w.Version != v.Version || !bytes.Equal(w.Value, v.Value) {
			t.Errorf("variable %+v changed to %+v after encoding and decoding (errors: %v, %v)", v, w, err, bad)
		}
	})
}
