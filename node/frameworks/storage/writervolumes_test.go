package storage

import (
	"testing"
	"time"

	"muster/node/frameworks/definition"
)

func TestStoppedWriterResumesOnTheSpareNextToItsGroupVolume(t *testing.T) {
	u := volumeUser{service: addService(newCatalog(), "/db")}
	local := addCopy(u.service, 0, "a", liveConfirmed)
	remote := addCopy(u.service, 1, "b", liveConfirmed)
	local.user.Spare = true
	remote.user.Spare = true
	if !u.writesTo(local, "a") || u.writesTo(remote, "a") {
		t.Error("want only the spare on the group volume's node")
	}
	if !u.writesTo(remote, "c") {
		t.Error("a writer whose volumes are all elsewhere is omitted")
	}
}

func TestCounterpartsAreOfTheSameInstant(t *testing.T) {
	for gap, want := range map[time.Duration]bool{0: true, time.Second: false} {
		cat := newCatalog()
		mounts := []definition.GroupMount{{Name: "data", Writable: true}, {Name: "wal", Writable: true}}
		var vol *Volume
		for n, m := range mounts {
			vol = cat.addTrackedVolume(volumeRecord{Group: "/shop", Name: m.Name, Standby: &definition.Standby{}})
			writer := volumeUser{GroupMount: m, group: "/shop", app: &definition.App{ID: "/shop/db"}, mounts: mounts}
			setKey(&cat.volumeIndex.users, vol.id, []volumeUser{writer})
			addCopy(vol, 0, "a", liveConfirmed)
			addCopy(vol, 0, "b", standby).Time = time.Unix(1000, 0).Add(time.Duration(n) * gap)
		}
		if got := vol.hasCounterparts(vol.liveAt(0), vol.unusedCopies()[0]); got != want {
			t.Errorf("with passes that are %v apart, got %v", gap, got)
		}
	}
}
