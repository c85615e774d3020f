package projects

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

func TestUnchangedUpRetriesRejectedService(t *testing.T) {
	s := step{Verb: deploy, ID: "/shop/web"}
	sv := &Service{App: &definition.App{Instances: 1}, Started: 1}
	sv.Verdict = &services.Verdict{State: services.VerdictFailed, Kind: services.FailureErrors}
	if got := s.serviceActions(sv, ""); len(got) != 1 || got[0] != (StartMissing{ID: s.ID}) {
		t.Errorf("got the actions %+v, want another attempt", got)
	}
}
