package membership

import (
	"errors"
	"testing"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/peers"
)

func TestLabelIsRemovedOnlyByItsKey(t *testing.T) {
	m := &peers.MemberInfo{Labels: map[string]string{"rack": "r1"}}
	_, err := changeAssignment(m, apitypes.AssignmentChange{RemoveLabels: []string{"rack=r1"}})
	if !errors.Is(err, feature.ErrRefused) {
		t.Errorf("got %v, want a rejection", err)
	}
	_, err = changeAssignment(m, apitypes.AssignmentChange{RemoveLabels: []string{"rack"}})
	if err != nil || len(m.Labels) > 0 {
		t.Errorf("got %v and the labels %v", err, m.Labels)
	}
}
