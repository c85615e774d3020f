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

// What goes over a stream is as raft's own NetworkTransport has it, which earlier versions use: a byte
// for the kind of request, and the request; back come an error's text and a response. All is MessagePack,
// but for the body of a snapshot, which follows its request. NetworkTransport itself has buffers of
// 256 KB for each stream, which are half of what a leader at rest has on its heap.

// Kinds of requests.
const (
	appendEntries byte = iota
	requestVote
	installSnapshot
	timeoutNow
	requestPreVote
)

var encoding, decoding = withOldTimes(), &codec.MsgpackHandle{}

// withOldTimes is how raft writes: times have an older format than it reads.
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
	const size = 8 << 10 // whatever is larger, as entries may be, is not copied
	r, w := bufio.NewReaderSize(conn, size), bufio.NewWriterSize(conn, size)
	return &rpcConn{conn, r, w, codec.NewEncoder(w, encoding), codec.NewDecoder(r, decoding)}
}

// remoteError is what a peer answered instead of a response.
type remoteError string

func (e remoteError) Error() string { return string(e) }

// call sends a request, and the body of a snapshot if there is one, and reads the response. After
// any error but a remoteError the stream is of no more use.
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

// request reads the next one. Nobody has checked it.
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

// respond answers the last request.
func (c *rpcConn) respond(to raft.RPCResponse) error {
	refused := ""
	if to.Error != nil {
		refused = to.Error.Error()
	}
	return errors.Join(c.enc.Encode(refused), c.enc.Encode(to.Response), c.w.Flush())
}
