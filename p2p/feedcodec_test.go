package p2p

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"muster/p2p/directory"
)

func TestFeedCompressesSimilarRecords(t *testing.T) {
	for _, size := range []int{2000, 3 * feedWindow} {
		leader, follower, record := feedCodec{}, feedCodec{}, make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(record) // never fails
		for i := range 40 {
			record[i*40]++
			want := directory.Update{Announcements: [][]byte{record}, Size: directory.SmallCluster + i%2}
			var wire bytes.Buffer
			if err := leader.writeUpdate(&wire, want); err != nil {
				t.Fatal(err)
			}
			if small := wire.Len() < size/10; small != (i > 0 && i%2 == 0 && size < feedWindow) {
				t.Errorf("record %d of %d bytes was sent as %d bytes", i, size, wire.Len())
			}
			if got, err := follower.readUpdate(&wire); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("record %d of %d bytes did not arrive intact: %v", i, size, err)
			}
		}
		if len(leader.history) != feedWindow {
			t.Errorf("the history has %d bytes", len(leader.history))
		}
	}
}

func TestFeedLimitsDecompressedFrames(t *testing.T) {
	frame, err := new(feedCodec).compress(make([]byte, maxFeedFrame+1))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := new(feedCodec).decompress(frame); err == nil {
		t.Error("an oversized frame was accepted")
	}
}
