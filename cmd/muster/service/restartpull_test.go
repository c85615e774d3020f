package service

import (
	"testing"

	"muster/offers/imagepin"
)

func TestRestartWithPullFailsForAnEarlierDigest(t *testing.T) {
	for pin, wantError := range map[imagepin.Pin]bool{
		{Digest: "new"}: false, {Reason: "only workers reach the image registry"}: false, {Digest: "old", Reason: "down"}: true,
	} {
		if err := checkPinsAreCurrent(imagepin.Pins{pin}); (err != nil) != wantError {
			t.Errorf("%+v: error = %v", pin, err)
		}
	}
}
