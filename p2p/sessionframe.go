package p2p

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"

	"golang.org/x/time/rate"

	"muster/p2p/directory"
	"muster/p2p/host"
)

// frameKind is the type of a session frame. Each frame starts with one byte that holds the kind and flags. A heartbeat
// frame then has a four-byte digest. An announcement frame has a length, followed by the announcement.

type frameKind byte

const (
	pingFrame         frameKind = iota
	pongFrame                   // responds to a ping
	ownRecordFrame              // the sender's own record
	announcementFrame           // any other announcement

	kindMask   = 0x0f
	leadsFlag  = 0x10
	neededFlag = 0x20
	busyFlag   = 0x80 // shares its bit with vouchFlag; applies if leadsFlag is set
	vouchFlag  = 0x80 // shares its bit with busyFlag; applies if leadsFlag is not set

	// Rate limit for incoming frames, far above what a healthy peer sends. A limit is needed because most frames cause
	// a signature check or a response.
	framesPerSecond, frameBurst = 10, 100
)

// frame is one message of a session.
type frame struct {
	kind         frameKind
	leads        bool   // the sender is the leader
	needed       bool   // the sender needs the connection
	busy         bool   // the sender is the leader, and is overloaded or admitting many members
	vouches      bool   // the sender is not the leader, and its agent is alive; see Mesh.ReportAgentAlive
	digest       uint32 // the sender's directory.CoreDigest
	announcement []byte
}

func (f frame) appendTo(b []byte) []byte {
	head := byte(f.kind)
	if f.leads {
		head |= leadsFlag
	}
	if f.needed {
		head |= neededFlag
	}
	if f.busy {
		head |= busyFlag
	}
	if f.vouches {
		head |= vouchFlag
	}
	if f.kind == pingFrame || f.kind == pongFrame {
		return binary.BigEndian.AppendUint32(append(b, head), f.digest)
	}
	return append(binary.BigEndian.AppendUint32(append(b, head), uint32(len(f.announcement))), f.announcement...)
}

// readFrame reads one frame.
func readFrame(r io.Reader) (f frame, err error) {
	var b [4]byte
	if _, err := io.ReadFull(r, b[:1]); err != nil {
		return f, err
	}
	f = frame{kind: frameKind(b[0] & kindMask), leads: b[0]&leadsFlag != 0, needed: b[0]&neededFlag != 0}
	f.busy, f.vouches = f.leads && b[0]&busyFlag != 0, !f.leads && b[0]&vouchFlag != 0
	switch f.kind {
	case pingFrame, pongFrame:
		_, err = io.ReadFull(r, b[:])
		f.digest = binary.BigEndian.Uint32(b[:])
	case ownRecordFrame, announcementFrame:
		f.announcement, err = host.ReadRaw(r, directory.MaxAnnouncement)
	default:
		err = fmt.Errorf("unknown session frame kind %d", f.kind)
	}
	return f, err
}

// readFrames passes the frames from r to out until reading fails or ctx is done.
func readFrames(ctx context.Context, r io.Reader, out chan<- frame) error {
	for limit := rate.NewLimiter(framesPerSecond, frameBurst); ; {
		f, err := readFrame(r)
		if err == nil {
			err = limit.Wait(ctx)
		}
		if err != nil {
			return err
		}
		select {
		case out <- f:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
