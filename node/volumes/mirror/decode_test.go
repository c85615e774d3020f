package mirror

import (
	"bytes"
	"encoding/gob"
	"runtime"
	"testing"

	"muster/node/volumes/tree"
)

func TestDeclaredMapSizeAllocatesNothing(t *testing.T) {
	e := tree.Entry{Path: "a", Xattrs: map[string]string{"key": "value"}}
	for _, m := range []message{{Make: &e}, {Has: &file{Entry: e}}} {
		var sent bytes.Buffer
		check(t, newWire(&sent).sendNow(m))
		const oneEntry, millionEntries = "\x01\x03key", "\xfd\x10\x00\x00\x00"
		w := newWire(bytes.NewBuffer(bytes.Replace(sent.Bytes(), []byte(oneEntry), []byte(millionEntries), 1)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := w.receive()
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > maxMessage {
			t.Errorf("%d bytes allocated %d bytes, error: %v", sent.Len(), used, err)
		}
	}
}

func TestPeerCannotDefineRecursiveTypes(t *testing.T) {
	type nested []nested
	var sent bytes.Buffer
	check(t, gob.NewEncoder(&sent).Encode(struct {
		Unknown nested
		Pass    bool
	}{nested{{}, {}, {{{}}}}, true}))
	if m, err := newWire(&sent).receive(); err == nil {
		t.Errorf("got %+v, want an error", m)
	}
}

// Types have other IDs in another process.
func TestMessageWithAnotherTypeIDIsAccepted(t *testing.T) {
	type other message
	var sent bytes.Buffer
	check(t, gob.NewEncoder(&sent).Encode(other{Remove: "a"}))
	if m, err := newWire(&sent).receive(); err != nil || m != (message{Remove: "a"}) {
		t.Errorf("got %+v, %v", m, err)
	}
}
