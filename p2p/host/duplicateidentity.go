package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multistream"

	"muster/p2p/identity"
)

// This file detects cloned machines, which have the same identity as the original. If both were admitted, they would
// keep replacing each other's connections and agent, and both would vote.
//
// A clone must be told apart from a restarted daemon. Before a new process is admitted, the handshake therefore probes
// the peer's existing connections. If the earlier process still responds, one of the two is a clone.

const (
	// probeTimeout is how long a process has to respond before it counts as dead. The connections of a dead process
	// are usually reset much sooner.
	probeTimeout = 4 * time.Second

	maxDuplicates = 64 // rejected processes remembered per peer
)

// processes tracks the processes that have used one identity. They are identified by Hello.Process.
type processes struct {
	current    int64
	duplicates []int64 // process IDs (Hello.Process) of clones
}

// rejectDuplicate checks whether the peer on conn has the same identity as another running process. If the peer is the
// clone, it returns ErrDuplicateIdentity. If the other process is the clone, it closes that process's connections
// instead.
func (h *Host) rejectDuplicate(conn network.Conn, theirs Hello) error {
	p := conn.RemotePeer()
	known := h.roster.processesOf(p)
	switch {
	case theirs.Process == 0:
		// The sender is a CLI command that uses the node's identity, not a daemon.
		return nil
	case theirs.Duplicate || slices.Contains(known.duplicates, theirs.Process):
		return ErrDuplicateIdentity
	case theirs.Generation < h.clones.generationOf(identity.PeerOf(p)):
		return ErrDuplicateIdentity
	case known.current == 0 || known.current == theirs.Process:
		return nil
	}
	for _, other := range h.libp2p.Network().ConnsToPeer(p) {
		if other.ID() == conn.ID() {
			continue
		}
		running, err := h.probe(other)
		if err == nil && running.Process == theirs.Process {
			// This is a second connection to the same process, because both sides dialed at the same time.
			continue
		}
		if err == nil && running.Process != 0 && !running.Duplicate && !slices.Contains(known.duplicates, running.Process) {
			wins := takesPrecedence(theirs, running)
			if wins {
				// The hello may have been delayed, and come from the dead predecessor of the running process.
				if _, err := h.probe(conn); err != nil {
					return errors.Join(fmt.Errorf("%w: probe its process: %w", ErrUnreachable, err), conn.Close())
				}
			}
			h.log.Warn("two machines have the same node identity, rejecting one of them", "peer", identity.PeerOf(p))
			if !wins {
				h.roster.markDuplicate(p, theirs.Process)
				return ErrDuplicateIdentity
			}
			h.roster.markDuplicate(p, running.Process)
		}
		h.roster.dropHandshake(p, other.ID())
		h.Go(func(context.Context) { _ = other.Close() })
	}
	return nil
}

// takesPrecedence reports whether process a was accepted after process b, or else started before it. It compares
// uptimes, because a clone may boot with a wrong clock.
func takesPrecedence(a, b Hello) bool {
	if a.Generation != b.Generation && max(a.Generation, b.Generation) > firstGeneration {
		return a.Generation > b.Generation
	}
	return a.Uptime > b.Uptime
}

// probe requests a handshake message from the process at the other end of conn, to see whether it is still running. The
// request claims to come from a joining node, because such requests have no side effects.
func (h *Host) probe(conn network.Conn) (Hello, error) {
	ctx, cancel := context.WithTimeout(h.ctx, h.directory.ExtendTimeout(probeTimeout))
	defer cancel()
	s, err := conn.NewStream(ctx)
	if err != nil {
		return Hello{}, err
	}
	defer s.Close()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := s.SetProtocol(HelloProtocol); err != nil {
		return Hello{}, err
	}
	negotiated := multistream.NewMSSelect(s, HelloProtocol)
	var theirs Hello
	if err = WriteFrame(negotiated, MaxHello, Hello{Joining: true}); err == nil {
		err = ReadFrame(negotiated, MaxHello, &theirs)
	}
	return theirs, err
}

// closeIfDuplicate closes the connection of a rejected clone. Otherwise libp2p could use that connection for streams
// meant for the original node. It first waits for the clone to read the rejection.
func closeIfDuplicate(s network.Stream, verdict error) {
	if errors.Is(verdict, ErrDuplicateIdentity) {
		_, _ = s.Read(make([]byte, 1)) // the handshake's deadline limits this read
		_ = s.Conn().Close()
	}
}

// verifyProcess calls verifyHello, and then checks the peer's release and whether its identity is a duplicate.
func (h *Host) verifyProcess(conn network.Conn, theirs Hello) (*identity.Certificate, error) {
	c, err := h.verifyHello(conn.RemotePeer(), theirs)
	if err != nil {
		return nil, err
	}
	if err := h.checkRelease(conn, theirs, c); err != nil {
		return nil, err
	}
	if err := h.rejectDuplicate(conn, theirs); err != nil {
		return nil, fmt.Errorf("peer %s: %w", identity.PeerOf(conn.RemotePeer()), err)
	}
	if h.clones.raiseGeneration(c.Peer, theirs.Generation) {
		h.rejectedClones.clear(c.Peer)
	}
	return c, nil
}

func (r *roster) processesOf(p peer.ID) processes {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.processes[p]
}

// setProcess records the process that completed a handshake, and reports whether it differs from the previous one.
func (r *roster) setProcess(p peer.ID, process int64) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.processes[p]
	changed, of.current = process != of.current, process
	r.processes[p] = of
	return changed
}

func (r *roster) markDuplicate(p peer.ID, process int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.processes[p]
	of.duplicates = append(of.duplicates[max(0, len(of.duplicates)+1-maxDuplicates):], process)
	r.processes[p] = of
}

// rejectedAsDuplicate reports whether p has ever rejected this process as a clone.
func (r *roster) rejectedAsDuplicate(p peer.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.duplicateAt[p]
}

// clearDuplicateRejections deletes the refusals that this node received as a clone.
func (r *roster) clearDuplicateRejections() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.refusing, func(_ identity.PeerID, err error) bool { return errors.Is(err, ErrDuplicateIdentity) })
}
