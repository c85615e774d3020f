package replay

import (
	"muster/offers"
	"muster/offers/replay/record"
)

// RecordEffects converts effects to their recorded form. The result shares protobuf messages with the effects.
func RecordEffects(effects []offers.Effect) []*record.Effect {
	out := make([]*record.Effect, len(effects))
	for i, e := range effects {
		out[i] = recordEffect(e)
	}
	return out
}

func recordEffect(e offers.Effect) *record.Effect {
	switch e := e.(type) {
	case offers.ToAgent:
		return &record.Effect{Effect: &record.Effect_ToAgent{ToAgent: &record.ToAgent{Link: new(uint64(e.Link)), Message: e.Message}}}
	case offers.ToGateway:
		return &record.Effect{Effect: &record.Effect_ToGateway{ToGateway: &record.ToGateway{Link: new(uint64(e.Link)), Message: e.Message}}}
	case offers.Disconnect:
		return &record.Effect{Effect: &record.Effect_Disconnect{Disconnect: &record.Disconnect{Link: new(uint64(e.Link)), Reason: new(e.Reason)}}}
	case offers.Propose:
		return &record.Effect{Effect: &record.Effect_Propose{Propose: e.Op}}
	case offers.Publish:
		return &record.Effect{Effect: &record.Effect_Publish{Publish: e.Event}}
	}
	return &record.Effect{}
}

// fromEffect converts a recorded effect to a cluster effect. It returns nil for a type of effect that this version does
// not know.
func fromEffect(e *record.Effect) offers.Effect {
	switch e := e.GetEffect().(type) {
	case *record.Effect_ToAgent:
		return offers.ToAgent{Link: offers.Link(e.ToAgent.GetLink()), Message: e.ToAgent.GetMessage()}
	case *record.Effect_ToGateway:
		return offers.ToGateway{Link: offers.Link(e.ToGateway.GetLink()), Message: e.ToGateway.GetMessage()}
	case *record.Effect_Disconnect:
		return offers.Disconnect{Link: offers.Link(e.Disconnect.GetLink()), Reason: e.Disconnect.GetReason()}
	case *record.Effect_Propose:
		return offers.Propose{Op: e.Propose}
	case *record.Effect_Publish:
		return offers.Publish{Event: e.Publish}
	}
	return nil
}
