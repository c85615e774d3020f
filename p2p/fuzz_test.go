package p2p

import (
	"bytes"
	"testing"
	"time"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// fuzzIdentity returns the identity that verifies the fuzzer's inputs. The fuzzer cannot forge signatures, so every
// input must be rejected.
func fuzzIdentity(f *testing.F) (*identity.Identity, *identity.InitResult) {
	dir := f.TempDir()
	founding, err := identity.Init(dir, identity.InitConfig{Name: "one"})
	if err != nil {
		f.Fatal(err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		f.Fatal(err)
	}
	return id, founding
}

func FuzzExchange(f *testing.F) {
	id, _ := fuzzIdentity(f)
	a := &directory.Announcement{Sequence: 1, Record: &directory.Record{Name: "n"}}
	if err := a.Sign(id); err != nil {
		f.Fatal(err)
	}
	var frames bytes.Buffer
	for range 2 {
		if err := host.WriteRaw(&frames, directory.MaxAnnouncement, a.Raw); err != nil {
			f.Fatal(err)
		}
	}
	f.Add(frames.Bytes())
	f.Add([]byte{0, 1, 0, 1, '{'})
	f.Fuzz(func(t *testing.T, raw []byte) {
		for r := bytes.NewReader(raw); ; {
			got, err := host.ReadRaw(r, directory.MaxAnnouncement)
			if err != nil {
				return
			}
			if len(got) > len(raw) {
				t.Fatalf("read a frame of %d bytes from %d bytes of input, want it no larger than the input",
					len(got), len(raw))
			}
			if a, err := directory.VerifyAnnouncement(id, got, time.Now()); err == nil && a.Peer != id.Peer {
				t.Errorf("a forged announcement was accepted: %+v", a)
			}
		}
	})
}

func FuzzSessionFrame(f *testing.F) {
	f.Add(frame{kind: pongFrame, leads: true, needed: true, digest: 7}.appendTo(nil))
	f.Add(frame{kind: ownRecordFrame, announcement: []byte("{}")}.appendTo(nil))
	f.Add([]byte{byte(announcementFrame), 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := readFrame(bytes.NewReader(raw))
		if err != nil {
			return
		}
		if again := got.appendTo(nil); !bytes.Equal(again[1:], raw[1:len(again)]) {
			t.Errorf("frame %x was decoded as %+v, which does not encode back to the same bytes", raw, got)
		}
	})
}
