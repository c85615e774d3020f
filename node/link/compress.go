package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/klauspost/compress/flate"
	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// After an election agents tell the new leader what they hold, and it tells the voters. That is much the same
// text again and again, and on a far line offers would wait seconds behind it. So a burst of frames is
// written as one, deflated, to a peer whose hello says that it inflates.
const (
	deflated = 0 // first byte of such a frame: no message begins so, for no field has the number 0

	leastDeflated = 8 << 10 // bytes: less fits into the first packets of any TCP connection
	mostDeflated  = 2 << 20 // bytes: what a reader inflates of one frame
)

// compressible tells whether m may be deflated. A launch may not: the size of a burst would tell whether one framework has
// guessed the secret of another.
func compressible(m proto.Message) bool {
	switch m.(type) {
	case *protocol.ViewEvent, *protocol.AgentToMaster:
		return true
	}
	return false
}

// deflate returns one frame that stands for those of burst, or burst where that is not worth it.
func deflate(burst []byte) []byte {
	if len(burst) < leastDeflated || len(burst) > mostDeflated {
		return burst
	}
	body := bytes.NewBuffer([]byte{deflated})
	if err := flate.StatelessDeflate(body, burst, true, nil); err != nil || body.Len() >= len(burst) {
		return burst
	}
	return append(binary.AppendUvarint(nil, uint64(body.Len())), body.Bytes()...)
}

// inflate returns the frames that the body of a deflated one stands for.
func inflate(body []byte) ([]byte, error) {
	burst, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(body[1:])), mostDeflated+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("inflate: %w", err)
	case len(burst) > mostDeflated:
		return nil, fmt.Errorf("%w: more than %d bytes when inflated", errLarge, mostDeflated)
	}
	return burst, nil
}
