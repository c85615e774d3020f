package host

import (
	"bytes"
	"encoding/json"
	"testing"

	"muster/p2p/identity"
)

func FuzzHello(f *testing.F) {
	dir := f.TempDir()
	if _, err := identity.Init(dir, identity.InitConfig{Name: "one"}); err != nil {
		f.Fatal(err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		f.Fatal(err)
	}
	raw, err := json.Marshal(Hello{Introduction: id.Introduction()})
	if err != nil {
		f.Fatal(err)
	}
	var frame bytes.Buffer
	if err := WriteRaw(&frame, MaxHello, raw); err != nil {
		f.Fatal(err)
	}
	f.Add(frame.Bytes())
	f.Add([]byte{0, 0, 0, 2, '{', '}'})
	m := New(Config{Identity: id, Notify: func(Event) {}})
	stranger, err := identity.PeerID("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA").Decode()
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		var h Hello
		if ReadFrame(bytes.NewReader(raw), MaxHello, &h) != nil {
			return
		}
		if c, err := m.verifyHello(stranger, h); err == nil {
			t.Errorf("verifyHello() accepted a non-member with certificate %+v, want an error", c)
		}
	})
}
