package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
)

// After an election, agents send their state to the new leader, and the leader sends its view to the voters.
// Uncompressed, this data would delay offers by seconds on a high-latency network. It is highly repetitive, so a burst
// of frames is compressed into one frame.
const (
	deflated = 0 // marks a compressed frame; no protobuf message starts with 0, an invalid field number

	minDeflateSize = 8 << 10 // bytes; smaller bursts fit in the initial TCP window
	maxDeflateSize = 2 << 20 // maximum size of a frame after decompression, in bytes
)

// compressible reports whether m may be compressed. Task launches are never compressed, because they can contain
// secrets. One framework could guess another framework's secret by observing the compressed size.
func compressible(m proto.Message) bool {
	switch m.(type) {
	case *protocol.ViewEvent, *protocol.AgentToMaster:
		return true
	}
	return false
}

// deflate compresses a burst of frames into one frame. It returns burst unchanged if compression is not worthwhile.
func deflate(burst []byte) []byte {
	if len(burst) < minDeflateSize || len(burst) > maxDeflateSize {
		return burst
	}
	body := bytes.NewBuffer([]byte{deflated})
	if err := flate.StatelessDeflate(body, burst, true, nil); err != nil || body.Len() >= len(burst) {
		return burst
	}
	return append(binary.AppendUvarint(nil, uint64(body.Len())), body.Bytes()...)
}

// idleInflaters holds the results of flate.NewReader, each of which is larger than most bursts.
var idleInflaters = sync.Pool{New: func() any { return flate.NewReader(bytes.NewReader(nil)) }}

// inflate returns the frames contained in the body of a compressed frame.
func inflate(body []byte) ([]byte, error) {
	r := idleInflaters.Get().(io.Reader)
	defer idleInflaters.Put(r)
	if err := r.(flate.Resetter).Reset(bytes.NewReader(body[1:]), nil); err != nil {
		return nil, fmt.Errorf("inflate: %w", err)
	}
	burst, err := io.ReadAll(io.LimitReader(r, maxDeflateSize+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("inflate: %w", err)
	case len(burst) > maxDeflateSize:
		return nil, fmt.Errorf("%w: more than %d bytes after decompression", errLarge, maxDeflateSize)
	}
	return burst, nil
}
