package app

import (
	"muster/offers/composelabel"
	"muster/offers/registry/gate"
)

// RequiredFormat keeps a Compose project of edition 2 away from the releases that would run it as edition 1.
func (p Parameter) RequiredFormat() gate.Requirement {
	if p.Key == "label" && p.Value == composelabel.Edition2Parameter {
		return gate.Requirement{Format: gate.V5, Field: "label (Compose edition 2)"}
	}
	return gate.Requirement{}
}
