package registry

import (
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
	if got := s.sortedEntries(); len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("got entries %v, want %v", got, want)
	}
}
