package kubernetes

import (
	"testing"

	"muster/node/frameworks/kubernetes/spec"
)

func TestRecoveredVolumeIsNotDeletedUnchecked(t *testing.T) {
	entries := map[string][]byte{
		volumeKey + "moved": []byte(`{"name":"moved","replaced":{"reclaimPolicy":"Delete"}}`),
		volumeKey + "new":   []byte(`{"name":"new"}`), volumeKey + "old": []byte(`{"name":"old","deleting":true}`),
	}
	writes, held := HoldDeletions("store", entries)
	for _, e := range writes {
		entries[e.GetKey()] = e.GetValue()
	}
	s, err := New(spec.Cluster{}, "store", [32]byte{}, entries)
	if err != nil || len(held) != 1 || held[0] != "old" {
		t.Fatalf("holds %q with error %v, want only the volume that was being deleted", held, err)
	}
	if s.ResumeDeletion("old") == nil {
		t.Error("the deletion resumes although the API server has not listed the volumes")
	}
	for _, v := range s.volumes {
		if v.Deleting || !v.Created || !v.Published || (v.Replaced != nil && v.Replaced.ReclaimPolicy != "Retain") {
			t.Errorf("volume %+v can be deleted without a request", v)
		}
	}
}
