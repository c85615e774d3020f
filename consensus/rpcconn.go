package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// The wire format is that of raft.NetworkTransport, which earlier versions use. A request is one type byte followed by
// the request message, and a reply is an error string followed by the response message. Everything is encoded as
// MessagePack, except for the body of a snapshot, which follows its request. NetworkTransport itself is not used
// because its buffers of 256 KB per stream make up half of an idle leader's heap.

// Request types.
const (
	appendEntries byte = iota
	requestVote
	installSnapshot
	timeoutNow
	requestPreVote
)

var encoding, decoding = withOldTimes(), &codec.MsgpackHandle{}

// withOldTimes returns a MessagePack codec handle that encodes time values in the legacy format that Raft uses.
func withOldTimes() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.TimeNotBuiltin = true
	return h
}

// rpcConn is a stream on which one node sends requests and the other responds.
type rpcConn struct {
	net.Conn
	r   *bufio.Reader
	w   *bufio.Writer
	enc *codec.Encoder
	dec *codec.Decoder
}

func newRPCConn(conn net.Conn) *rpcConn {
	const size = 8 << 10 // larger payloads, such as big entries, bypass the buffer
	r, w := bufio.NewReaderSize(conn, size), bufio.NewWriterSize(conn, size)
	return &rpcConn{conn, r, w, codec.NewEncoder(w, encoding), codec.NewDecoder(r, decoding)}
}

// remoteError is an error that the peer returned in its reply.
type remoteError string

func (e remoteError) Error() string { return string(e) }

// call sends a request, followed by the snapshot body if there is one, and reads the response. After any error other
// than a remoteError, the stream is unusable.
func (c *rpcConn) call(kind byte, request any, body io.Reader, response any) error {
	if err := c.w.WriteByte(kind); err != nil {
		return err
	}
	if err := c.enc.Encode(request); err != nil {
		return err
	}
	if body != nil {
		if _, err := io.Copy(c.w, body); err != nil {
			return err
		}
	}
	if err := c.w.Flush(); err != nil {
		return err
	}
	var refused remoteError
	if err := c.dec.Decode(&refused); err != nil {
		return err
	}
	if err := c.dec.Decode(response); err != nil {
		return err
	}
	if refused != "" {
		return refused
	}
	return nil
}

// request reads the next request. The caller must validate it.
func (c *rpcConn) request() (rpc raft.RPC, err error) {
	kind, err := c.r.ReadByte()
	if err != nil {
		return rpc, err
	}
	switch kind {
	case appendEntries:
		rpc.Command = new(raft.AppendEntriesRequest)
	case requestVote:
		rpc.Command = new(raft.RequestVoteRequest)
	case installSnapshot:
		rpc.Command = new(raft.InstallSnapshotRequest)
	case timeoutNow:
		rpc.Command = new(raft.TimeoutNowRequest)
	case requestPreVote:
		rpc.Command = new(raft.RequestPreVoteRequest)
	default:
		return rpc, fmt.Errorf("%w: request of kind %d", errMalformed, kind)
	}
	if err := c.dec.Decode(rpc.Command); err != nil {
		return rpc, err
	}
	if r, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
		rpc.Reader = io.LimitReader(c.r, r.Size)
	}
	return rpc, nil
}

// respond sends the response to the last request.
func (c *rpcConn) respond(to raft.RPCResponse) error {
	refused := ""
	if to.Error != nil {
		refused = to.Error.Error()
	}
	return errors.Join(c.enc.Encode(refused), c.enc.Encode(to.Response), c.w.Flush())
}
