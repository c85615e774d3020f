package builtin

import (
	"strings"
	"testing"

	"muster/node/frameworks/recovery"
	"muster/node/images"
)

func TestOnlyImagesWithoutLiveHoldersAreDifferences(t *testing.T) {
	got := describeLostImages([]images.ImageStatus{
		{Name: "held:1", Holders: []string{"a"}, Nodes: []string{"w1"}},
		{Name: "lost:1", Holders: []string{"b"}},
	})
	if len(got) != 1 || got[0].Kind != recovery.LostImage || !strings.Contains(got[0].What, "lost:1") ||
		!strings.Contains(got[0].Remedy, "muster image push") {
		t.Errorf("got %+v, want only the lost image with its remedy", got)
	}
}
