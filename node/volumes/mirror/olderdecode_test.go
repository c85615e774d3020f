package mirror

import (
	"bytes"
	"encoding/gob"
	"errors"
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

func TestDecodedSizeIsLimited(t *testing.T) {
	xattrs := map[string]string{}
	for c := range rune(1000) {
		xattrs[string(c)] = ""
	}
	for i, m := range []message{{Has: &file{Blocks: make([]block, 1000)}}, {Make: &tree.Entry{Xattrs: xattrs}}} {
		for limit, want := range map[uint64]error{10_000: errMessageSize, maxMessage: nil} {
			w := newWire(&bytes.Buffer{})
			check(t, w.sendNow(m))
			if _, err := w.decoder.decode(limit); !errors.Is(err, want) {
				t.Errorf("message %d, limit %d: got %v, want %v", i, limit, err, want)
			}
		}
	}
}
