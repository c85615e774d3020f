package cluster

import (
	"strings"
	"testing"

	"muster/node/frameworks/services/marathon"
)

func TestVolumeWarningMentionsUsersOnlyIfThereAreAny(t *testing.T) {
	for _, permanent := range []bool{false, true} {
		for _, users := range [][]string{nil, {"/shop/web"}} {
			v := marathon.VolumeSet{GroupVolume: "/shop/files", Index: new(0), Host: "a", Users: users}
			got := volumeWarning(v, permanent)
			if !strings.Contains(got, "/shop/files") || strings.Contains(got, "its users") != (users != nil) {
				t.Errorf("with the users %q, got %q", users, got)
			}
			if strings.Contains(got, "jobs") != (users == nil) {
				t.Errorf("with the users %q, got %q", users, got)
			}
		}
	}
}

func TestVolumeWarningSuggestsNoMoveOfAGlobalVolume(t *testing.T) {
	v := marathon.VolumeSet{GroupVolume: "/shop/files", Index: new(0), Global: true}
	if got := volumeWarning(v, false); strings.Contains(got, "--move-volumes") {
		t.Errorf("got %q", got)
	}
}
