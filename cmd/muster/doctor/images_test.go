package doctor

import (
	"testing"

	"muster/node/apitypes"
)

func TestLostImageFailsAndMissingCopyWarns(t *testing.T) {
	found := evaluateImages([]apitypes.PushedImage{
		{Name: "lost", Wanted: 2}, {Name: "scarce", Nodes: []string{"a"}, Wanted: 2},
		{Name: "complete", Nodes: []string{"a", "b"}, Wanted: 2},
	})
	if len(found) != 2 || found[0].Verdict != trouble || found[1].What != "too few copies of scarce" {
		t.Errorf("got %+v", found)
	}
}
