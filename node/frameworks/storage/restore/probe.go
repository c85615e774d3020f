package restore

import (
	"slices"

	"muster/node/frameworks/storage"
)

// VolumesToProbe returns the volumes that the caller asks their nodes for before it starts a recovery or an attachment.
// The scheduler notices a lost node late, and a failed disk never. The instance IDs of those that their nodes fail to
// confirm belong in the move's AllUnavailable.
func VolumesToProbe(move storage.MoveRequest, c Affected) ([]storage.VolumeSet, error) {
	affected, err := c.AffectedVolumes(move)
	if err != nil {
		return nil, err
	}
	isKnownMissing := func(v storage.VolumeSet) bool { return v.Instance == "" || v.State == storage.Lost }
	return slices.DeleteFunc(affected, isKnownMissing), nil
}
