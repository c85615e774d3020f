package tunnel

import (
	"bytes"
	"context"
	"io"
	"testing"
)

func FuzzReader(f *testing.F) {
	f.Add(Frame{Kind: KindPacket, Node: "node", Payload: []byte("packet")}.Append(Frame{Kind: KindAttach}.Append(nil)))
	f.Add([]byte{1, 0, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		var encoded []byte
		for reader := NewReader(bytes.NewReader(data), MaxPacket); ; {
			frame, err := reader.Next()
			if err != nil {
				break
			}
			if len(frame.Payload) > MaxPacket {
				t.Fatalf("accepted a payload of %d bytes", len(frame.Payload))
			}
			encoded = frame.Append(encoded)
		}
		if !bytes.HasPrefix(data, encoded) {
			t.Fatalf("decoding and encoding %x gave %x", data, encoded)
		}
	})
}

func TestFullQueueDropsOnlyPackets(t *testing.T) {
	queue := NewQueue(100)
	packet := Frame{Kind: KindPacket, Node: "a", Payload: make([]byte, 100)}
	if !queue.Push(packet) || queue.Push(packet) || !queue.Push(Frame{Kind: KindVoters}) {
		t.Fatal("want the first packet and the control frame queued, and the second packet dropped")
	}
	r, w := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	go func() { w.CloseWithError(queue.Drain(ctx, w)) }()
	reader := NewReader(r, MaxPacket)
	for _, want := range []Kind{KindPacket, KindVoters} {
		if frame, err := reader.Next(); err != nil || frame.Kind != want {
			t.Fatalf("got %+v, %v; want kind %d", frame, err, want)
		}
	}
	if !queue.Push(packet) {
		t.Error("the drained queue dropped a packet")
	}
	cancel()
	if _, err := io.ReadAll(r); err != context.Canceled {
		t.Errorf("Drain returned %v", err)
	}
}
