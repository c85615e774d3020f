package simulation

import (
	"hash/crc32"

	"google.golang.org/protobuf/proto"
)

// A sharedMessage is an event or a call, which a scheduler and the leader both refer to. Neither may modify it.
type sharedMessage struct {
	message  proto.Message
	checksum uint32
}

func (w *world) share(m proto.Message) {
	w.shared = append(w.shared, sharedMessage{m, w.checksumOf(m)})
}

func (w *world) checksumOf(m proto.Message) uint32 {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		w.fail("incomplete-message", "%v: %.600v", err, m)
	}
	return crc32.ChecksumIEEE(encoded)
}

func (w *world) checkSharedMessages() {
	for _, s := range w.shared {
		if w.checksumOf(s.message) != s.checksum {
			w.fail("modified-message", "it has changed since it was sent: %.2000v", s.message)
		}
	}
}
