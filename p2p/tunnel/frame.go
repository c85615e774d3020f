package tunnel

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
)

// Socket is the name of the Unix stream socket in the network directory on which the tunnel process listens. The first
// frame on a connection is KindAttach, KindStatus or KindProbe.
const Socket = "tunnel.sock"

// Kind is the type of a Frame. Receivers ignore unknown kinds.
type Kind byte

// The kinds of frames. Only KindPacket and KindSignedEntry are sent between daemons.
const (
	KindPacket      Kind = 1 // an encrypted packet, to be forwarded to Node or, if Node is empty, delivered
	KindAttach      Kind = 2 // the daemon offers to carry packets on this connection
	KindVoters      Kind = 3 // from the daemon: the IDs of the voters, in JSON
	KindUnreachable Kind = 4 // from the tunnel: the IDs of all unreachable peers, in JSON
	KindStatus      Kind = 5 // a status request, or its response, which is a JSON Status
	KindProbe       Kind = 6 // a request to probe Node, or its response, which is a JSON ProbeResult

	KindUnknownAddress Kind = 7 // from the tunnel: a packet's destination, which belongs to no known node
	KindUnknownSender  Kind = 8 // from the tunnel: the KeyID of an unknown node that tries to connect
	KindSignedEntry    Kind = 9 // first on a stream: the sender's signed entry of the network map
)

const (
	// MTU is the size of the largest IP packet that the tunnel carries.
	MTU = 1280
	// MaxPacket is the size of the largest encrypted packet. WireGuard adds a header and an authentication tag.
	MaxPacket = MTU + 32
	// MaxMessage is the size of the largest JSON payload.
	MaxMessage = 16 << 20

	frameHeader = 6 // the kind, the length of Node, and the length of Payload in four bytes
)

// Frame is a message between the tunnel process and its daemon, or between two daemons.
type Frame struct {
	Kind    Kind
	Node    string // a node ID of at most 255 bytes
	Payload []byte
}

// Append appends the encoded frame to buf.
func (f Frame) Append(buf []byte) []byte {
	node := f.Node[:min(len(f.Node), 255)]
	buf = binary.BigEndian.AppendUint32(append(buf, byte(f.Kind), byte(len(node))), uint32(len(f.Payload)))
	return append(append(buf, node...), f.Payload...)
}

// Reader decodes frames from a stream.
type Reader struct {
	in         *bufio.Reader
	maxPayload uint32
	body       []byte
	node       string // the previous frame's Node, which is reused to avoid an allocation
}

// NewReader returns a Reader that rejects payloads larger than maxPayload.
func NewReader(r io.Reader, maxPayload uint32) *Reader {
	return &Reader{in: bufio.NewReaderSize(r, 32<<10), maxPayload: maxPayload}
}

// Next returns the next frame. Its Payload is valid until the next call.
func (r *Reader) Next() (Frame, error) {
	r.body = slices.Grow(r.body[:0], frameHeader)[:frameHeader]
	if _, err := io.ReadFull(r.in, r.body); err != nil {
		return Frame{}, err
	}
	kind, nodeSize, payloadSize := Kind(r.body[0]), int(r.body[1]), binary.BigEndian.Uint32(r.body[2:])
	if payloadSize > r.maxPayload {
		return Frame{}, fmt.Errorf("tunnel frame of %d bytes exceeds the limit of %d", payloadSize, r.maxPayload)
	}
	size := nodeSize + int(payloadSize)
	r.body = slices.Grow(r.body[:0], size)[:size]
	if _, err := io.ReadFull(r.in, r.body); err != nil {
		return Frame{}, err
	}
	if string(r.body[:nodeSize]) != r.node {
		r.node = string(r.body[:nodeSize])
	}
	return Frame{Kind: kind, Node: r.node, Payload: r.body[nodeSize:]}, nil
}

// MaxUnknown limits the unknown senders, and the unknown addresses, that the tunnel reports in one interval. It exceeds
// the number of keys that a partial network map can have. Traffic that crowds out other reports therefore makes the node
// fetch the whole map, which needs no reports.
const MaxUnknown = 600
