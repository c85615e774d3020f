package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// What peers ask of this node's raft. Raft believes what a request says of its sender,
// and panics at an entry that it cannot decode. So nothing passes that is not its peer's or not whole.

const (
	// maxRequest is how many bytes one request may have: 64 entries of 1 MB, and more.
	maxRequest = 128 << 20
	// maxSnapshot is the same for a registry.
	maxSnapshot = 1 << 30
	// maxLeap is how far a request may raise the term. Elections do it by one and a recovery
	// by up to a thousand million, and a new node begins at 0; a term that cannot grow any
	// more would end the quorum.
	maxLeap = 1 << 44
)

var errPoses = errors.New("it claims to be another")

// incoming passes on what peers ask, once it is checked.
type incoming struct {
	streams *streams
	log     hclog.Logger
	term    func() uint64 // of this node
	calls   chan raft.RPC

	beating sync.RWMutex   // read-locked while beat runs
	beat    func(raft.RPC) // nil while raft does not run
}

// setBeat returns when the handler before has ended. It runs on a stream's goroutine, for which raft's Shutdown
// does not wait, and panics if it stores a term when the log is closed.
func (in *incoming) setBeat(f func(raft.RPC)) {
	in.beating.Lock()
	defer in.beating.Unlock()
	in.beat = f
}

// passBeat says whether raft runs.
func (in *incoming) passBeat(rpc raft.RPC) bool {
	in.beating.RLock()
	defer in.beating.RUnlock()
	if in.beat != nil {
		in.beat(rpc)
	}
	return in.beat != nil
}

// serve reads the streams that peers open until there are no more.
func (in *incoming) serve() {
	for {
		conn, err := in.streams.next()
		if err != nil {
			return
		}
		go in.serveOne(conn)
	}
}

// serveOne responds to what a peer asks on one stream, until it ends or something is asked that may not be.
func (in *incoming) serveOne(s *stream) {
	defer s.Close()
	from := &bounded{stream: s}
	conn := newRPCConn(from)
	for {
		from.left = maxRequest
		rpc, err := conn.request()
		if err == nil {
			err = from.check(&rpc, in.term())
		}
		if errors.Is(err, errBroken) || errors.Is(err, io.ErrUnexpectedEOF) {
			return
		}
		if err != nil {
			in.log.Error("request refused", "peer", from.peer, "err", err)
			return
		}
		response, ok := in.pass(rpc)
		if !ok || conn.respond(response) != nil {
			return
		}
	}
}

// pass has raft respond to a request; false if this node stops.
func (in *incoming) pass(rpc raft.RPC) (response raft.RPCResponse, ok bool) {
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	if entries, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && isHeartbeat(entries) {
		if !in.passBeat(rpc) {
			return raft.RPCResponse{Error: errors.New("raft does not run")}, true
		}
	} else {
		if bid, ok := rpc.Command.(*raft.RequestVoteRequest); ok && bid.LeadershipTransfer && in.streams.bid != nil {
			in.streams.bid(bid.LastLogIndex)
		}
		select {
		case in.calls <- rpc:
		case <-in.streams.ctx.Done():
			return response, false
		}
	}
	select {
	case response = <-responses:
		return response, true
	case <-in.streams.ctx.Done():
		return response, false
	}
}

// isHeartbeat: as raft tells them from replication.
func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.Term != 0 && r.PrevLogEntry == 0 && r.PrevLogTerm == 0 && len(r.Entries) == 0 && r.LeaderCommitIndex == 0
}

// check holds a request to who sent it and to what raft can read.
func (s *bounded) check(rpc *raft.RPC, now uint64) error {
	request, ok := rpc.Command.(raft.WithRPCHeader)
	if !ok {
		return fmt.Errorf("%w: %T", errMalformed, rpc.Command)
	}
	if h := request.GetRPCHeader(); string(h.ID) != s.peer || string(h.Addr) != s.peer {
		return fmt.Errorf("%w: %.64q at %.64q", errPoses, h.ID, h.Addr)
	}
	var term uint64
	var err error
	switch r := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		term, err = r.Term, checkEntries(r)
	case *raft.RequestVoteRequest:
		term = r.Term
	case *raft.RequestPreVoteRequest:
		term = r.Term
	case *raft.InstallSnapshotRequest:
		term = r.Term
		rpc.Reader, err = s.checkSnapshot(r, rpc.Reader)
	}
	if err == nil && term > now && term-now > maxLeap {
		err = fmt.Errorf("%w: term %d after %d", errMalformed, term, now)
	}
	return err
}

// checkEntries: they follow one another, and can be applied.
func checkEntries(r *raft.AppendEntriesRequest) error {
	for i, e := range r.Entries {
		if e == nil || e.Index != r.PrevLogEntry+1+uint64(i) || e.Term > r.Term {
			return fmt.Errorf("%w: entry %d after %d is out of order", errMalformed, i, r.PrevLogEntry)
		}
		if err := verify(e); err != nil {
			return err
		}
		if e.Type != raft.LogCommand {
			continue
		}
		if _, err := decodeGroup(e.Data); err != nil {
			return fmt.Errorf("entry %d: %w", e.Index, err)
		}
	}
	return nil
}

// checkSnapshot reads the whole, for raft keeps what it is sent before it tries it.
func (s *bounded) checkSnapshot(r *raft.InstallSnapshotRequest, from io.Reader) (io.Reader, error) {
	if r.SnapshotVersion != raft.SnapshotVersionMax || r.Size < 0 || r.Size > maxSnapshot {
		return nil, fmt.Errorf("%w: snapshot of version %d with %d bytes", errMalformed, r.SnapshotVersion, r.Size)
	}
	if err := verify(&raft.Log{Index: r.ConfigurationIndex, Type: raft.LogConfiguration, Data: r.Configuration}); err != nil {
		return nil, err
	}
	s.left = r.Size + maxRequest
	b, err := io.ReadAll(from)
	if err != nil {
		return nil, err
	}
	_, err = readSnapshot(b)
	return bytes.NewReader(b), err
}

// readSnapshot decodes what Persist has written.
func readSnapshot(b []byte) (*registry.State, error) {
	if len(b) == 0 || b[0] != snapshotVersion {
		return nil, errors.New("read snapshot: unknown version")
	}
	s, err := registry.Decode(b[1:])
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return s, nil
}

// bounded is a peer's stream, of which no request is read for ever.
type bounded struct {
	*stream
	left int64 // bytes that the request under way may still have
}

func (s *bounded) Read(b []byte) (int, error) {
	if s.left <= 0 {
		return 0, fmt.Errorf("%w: more than %d bytes", errMalformed, maxRequest)
	}
	n, err := s.stream.Read(b[:min(int64(len(b)), s.left)])
	s.left -= int64(n)
	return n, err
}
