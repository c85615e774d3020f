package registry

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"weak"

	"google.golang.org/protobuf/proto"
)

func TestStateRetainsEntryContentButNotItsMessage(t *testing.T) {
	want := &Entry{Store: new("s"), Key: new("k"), Value: []byte{}}
	s, e := NewState(), proto.CloneOf(want)
	message := weak.Make(e)
	s.putEntry(e)
	if runtime.GC(); message.Value() != nil {
		t.Error("the state retains the message")
	}
	var snapshot Snapshot
	if err := proto.Unmarshal(encode(t, s), &snapshot); err != nil {
		t.Fatal(err)
	}
	if got := snapshot.Entries; len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("got entries %v, want %v", got, want)
	}
}

func TestLargeStateIsEncodedInSmallParts(t *testing.T) {
	s := state(t, admitAgent("a"), admitFramework("f"))
	s.trustedLabels["rack"] = true
	for n := range 1000 {
		s.putEntry(&Entry{Store: new(fmt.Sprint(n % 3)), Key: new(fmt.Sprint(n)), Value: make([]byte, 1000)})
	}
	var whole []byte
	rest, err := s.EncodeInParts(func(part []byte) error {
		if len(part) > 2*encodedPartSize {
			t.Errorf("a part has %d bytes", len(part))
		}
		whole = append(whole, part...)
		return nil
	})
	if err != nil || len(rest) > 2*encodedPartSize {
		t.Fatalf("%d bytes remain, with error %v", len(rest), err)
	}

	whole = append(whole, rest...)
	var snapshot Snapshot
	if err := unmarshalOptions.Unmarshal(whole, &snapshot); err != nil || len(snapshot.Entries) != 1000 {
		t.Fatalf("decoded %d entries, with error %v", len(snapshot.Entries), err)
	}
	if single, err := marshalOptions.Marshal(&snapshot); err != nil || !bytes.Equal(single, whole) {
		t.Errorf("the parts differ from the encoding of a single message; error %v", err)
	}
}
