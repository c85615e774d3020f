package jobs

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/secrets/catalog"
)

func newBackedUpJobWorld(t *testing.T) *world {
	w := newWorld(t)
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.LoadHomes(map[string]map[string]placement.VolumeHome{})
	w.failOver()
	w.create(jobJSON("shop.report", `"volumes":[{"containerPath":"out","mode":"RW","groupVolume":"out"}],`+
		`"backup":{"schedule":"0 3 * * *","to":"s3://backups/shop","secret":"/shop/s3","keySecret":"/shop/key"}`))
	return w
}

func TestJobUsesTheSecretsOfItsBackups(t *testing.T) {
	uses := newBackedUpJobWorld(t).s.SecretUses(nil, nil)
	if len(uses) != 2 || uses[0].Job != "shop.report" || uses[0].Kind != catalog.Secret || uses[1].Name != "/shop/key" {
		t.Errorf("got %+v, want both secrets", uses)
	}
}

func TestJobWaitsUntilTheBackupsOfItsVolumeHaveBeenChecked(t *testing.T) {
	w := newBackedUpJobWorld(t)
	w.start("shop.report")
	for _, wait := range []string{"is new", ""} {
		if len(w.launched) > 0 {
			t.Fatal("a task has started too early")
		}
		w.policy.GroupVolumes.SetHome("/shop", "out", &placement.VolumeHome{ID: "/shop/@out", Wait: wait})
		w.offer("a")
		w.settle()
	}
	if len(w.launched) != 1 {
		t.Errorf("got %d tasks, want 1", len(w.launched))
	}
}

func TestJobProposesANodeForANewVolumeAndRunsWhereThatIs(t *testing.T) {
	w := newWorld(t)
	volumes := &placement.GroupVolumes{}
	volumes.LoadHomes(map[string]map[string]placement.VolumeHome{})
	w.policy.GroupVolumes = volumes
	w.failOver()
	w.create(jobJSON("shop.report", `"volumes":[{"containerPath":"out","mode":"RW","groupVolume":"out"}]`))
	w.start("shop.report")
	offer := func(agent string, wantTasks int) {
		t.Helper()
		w.offer(agent)
		w.settle()
		if len(w.launched) != wantTasks {
			t.Fatalf("after an offer of %s, got %d tasks, want %d", agent, len(w.launched), wantTasks)
		}
	}
	offer("a", 0) // the other scheduler has not noticed the volume

	volumes.SetHome("/shop", "out", &placement.VolumeHome{ID: "/shop/@out", Path: "/shop/out", Unplaced: true})
	offer("b", 0)
	reported, _ := volumes.JobsSince(0)
	if len(reported) != 1 || reported[0].Proposed == "" {
		t.Fatalf("got the report %+v, want a proposal", reported)
	}

	copies := []placement.LiveCopy{{Agent: reported[0].Proposed, Host: "b"}}
	volumes.SetHome("/shop", "out", &placement.VolumeHome{ID: "/shop/@out", Copies: copies})
	offer("a", 0)
	offer("b", 1)
}
