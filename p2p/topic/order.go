package topic

import (
	"encoding/binary"

	"github.com/libp2p/go-libp2p/core/peer"
)

// maxGap is the number of messages that may be lost in a row. A router numbers its messages from the time in
// nanoseconds at which it started, so a larger gap means that the message is from another run.
const maxGap = 1 << 20

// order holds the number of each author's last message. It keeps a member from replaying what another has signed.
// Timestamps could not do that, because the clocks of an offline site may be wrong.
type order map[peer.ID]uint64

// accept reports whether a message comes directly from its author, or follows one that did.
func (o order) accept(author, sender peer.ID, seqno []byte) bool {
	if len(seqno) != seqnoSize {
		return false
	}
	number := binary.BigEndian.Uint64(seqno)
	if last, known := o[author]; sender != author && (!known || number <= last || number-last > maxGap) {
		return false
	}
	o[author] = number
	return true
}
