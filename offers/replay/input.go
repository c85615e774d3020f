package replay

import (
	"errors"
	"fmt"
	"time"

	"muster/offers"
	"muster/offers/registry"
	"muster/offers/replay/record"
)

// RecordStep converts an input to its recorded form. The result shares protobuf messages with the input. The caller
// must set the step's number and effects.
func RecordStep(now time.Time, in offers.Input) *record.Step {
	s := &record.Step{Now: new(now.UnixNano())}
	connected := func(l offers.Link, peer string) *record.Connected {
		return &record.Connected{Link: new(uint64(l)), Peer: new(peer)}
	}
	disconnected := func(l offers.Link) *record.Disconnected { return &record.Disconnected{Link: new(uint64(l))} }
	switch in := in.(type) {
	case offers.Start:
		s.Input = &record.Step_Start{Start: &record.Nothing{}}
	case offers.AgentConnected:
		s.Input = &record.Step_AgentConnected{AgentConnected: connected(in.Link, in.Peer)}
	case offers.FromAgent:
		s.Input = &record.Step_FromAgent{FromAgent: &record.FromAgent{Link: new(uint64(in.Link)), Message: in.Message}}
	case offers.AgentDisconnected:
		s.Input = &record.Step_AgentDisconnected{AgentDisconnected: disconnected(in.Link)}
	case offers.GatewayConnected:
		s.Input = &record.Step_GatewayConnected{GatewayConnected: connected(in.Link, in.Peer)}
	case offers.FromGateway:
		s.Input = &record.Step_FromGateway{FromGateway: &record.FromGateway{Link: new(uint64(in.Link)), Message: in.Message}}
	case offers.GatewayDisconnected:
		s.Input = &record.Step_GatewayDisconnected{GatewayDisconnected: disconnected(in.Link)}
	case offers.Committed:
		s.Input = &record.Step_Committed{Committed: recordCommitted(in)}
	case offers.BuiltInUsage:
		s.Input = &record.Step_BuiltInUsage{BuiltInUsage: &record.BuiltInUsage{
			Group: &in.Group, Ordinary: in.Ordinary[:], Revocable: in.Revocable[:], Incomplete: &in.Incomplete,
		}}
	case offers.NodeShutDown:
		s.Input = &record.Step_NodeShutDown{NodeShutDown: in.Peer}
	case offers.Tick:
		s.Input = &record.Step_Tick{Tick: &record.Nothing{}}
	}
	return s
}

// fromStep returns the time and the input that a step holds.
func fromStep(s *record.Step) (time.Time, offers.Input, error) {
	now := time.Unix(0, s.GetNow())
	var in offers.Input
	switch i := s.GetInput().(type) {
	case *record.Step_Start:
		in = offers.Start{}
	case *record.Step_AgentConnected:
		in = offers.AgentConnected{Link: offers.Link(i.AgentConnected.GetLink()), Peer: i.AgentConnected.GetPeer()}
	case *record.Step_FromAgent:
		in = offers.FromAgent{Link: offers.Link(i.FromAgent.GetLink()), Message: i.FromAgent.GetMessage()}
	case *record.Step_AgentDisconnected:
		in = offers.AgentDisconnected{Link: offers.Link(i.AgentDisconnected.GetLink())}
	case *record.Step_GatewayConnected:
		in = offers.GatewayConnected{Link: offers.Link(i.GatewayConnected.GetLink()), Peer: i.GatewayConnected.GetPeer()}
	case *record.Step_FromGateway:
		in = offers.FromGateway{Link: offers.Link(i.FromGateway.GetLink()), Message: i.FromGateway.GetMessage()}
	case *record.Step_GatewayDisconnected:
		in = offers.GatewayDisconnected{Link: offers.Link(i.GatewayDisconnected.GetLink())}
	case *record.Step_Committed:
		in = fromCommitted(i.Committed)
	case *record.Step_BuiltInUsage:
		u := offers.BuiltInUsage{Group: i.BuiltInUsage.GetGroup()}
		u.Incomplete = i.BuiltInUsage.GetIncomplete()
		copy(u.Ordinary[:], i.BuiltInUsage.GetOrdinary())
		copy(u.Revocable[:], i.BuiltInUsage.GetRevocable())
		in = u
	case *record.Step_NodeShutDown:
		in = offers.NodeShutDown{Peer: i.NodeShutDown}
	case *record.Step_ShareByGroup:
		// Recordings of 0.7.0 have this input. It switched on what is now always on, and a nil input does nothing.
	case *record.Step_Tick:
		in = offers.Tick{}
	default:
		return now, nil, fmt.Errorf("step %d: %w: this version does not support the input", s.GetNumber(), record.ErrFormat)
	}
	return now, in, nil
}

// causes lists the registry errors that the master handles differently from other errors.
var causes = []struct {
	code record.Committed_Cause
	is   error
}{
	{record.Committed_INVALID, registry.ErrInvalid}, {record.Committed_EXISTS, registry.ErrExists},
	{record.Committed_UNKNOWN, registry.ErrUnknown}, {record.Committed_REMOVED, registry.ErrRemoved},
}

func recordCommitted(in offers.Committed) *record.Committed {
	c := &record.Committed{Op: in.Op}
	if in.Err == nil {
		return c
	}
	c.Error, c.Cause = new(in.Err.Error()), record.Committed_OTHER.Enum()
	for _, cause := range causes {
		if errors.Is(in.Err, cause.is) {
			c.Cause = cause.code.Enum()
		}
	}
	return c
}

func fromCommitted(c *record.Committed) offers.Committed {
	in := offers.Committed{Op: c.GetOp()}
	if c.Error == nil {
		return in
	}
	e := recordedError{text: c.GetError()}
	for _, cause := range causes {
		if cause.code == c.GetCause() {
			e.cause = cause.is
		}
	}
	in.Err = e
	return in
}

// recordedError is a commit error restored from a recording.
type recordedError struct {
	text  string
	cause error
}

func (e recordedError) Error() string { return e.text }
func (e recordedError) Unwrap() error { return e.cause }
