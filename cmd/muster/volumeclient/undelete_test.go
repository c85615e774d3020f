package volumeclient

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func TestUndeleteSelectsWholeInstancesAndNeverGuesses(t *testing.T) {
	var all inventory
	add := func(entry, service, instance, path string, index int) {
		v := Stored{Node: "n", Entry: entry, Index: &index}
		v.Kind, v.Owner, v.Instance, v.ID = apitypes.ServiceVolume, service, instance, "s#"+path+"#"+instance
		all.Volumes = append(all.Volumes, v)
	}
	add("a", "/shop/db", "11111111", "data", 0)
	add("b", "/shop/db", "11111111", "logs", 0)
	add("c", "/shop/db", "22222222", "data", 1)
	add("d", "/shopping", "33333333", "data", 0)
	add("e", "/shopping", "44444444", "data", 0)
	for name, want := range map[string]string{
		"a": "ab", "11111111/logs": "ab", "22222222": "c", "shop": "abc", "/shop/db": "abc",
		"shopping": "name one of them", "": "has no volume", "/": "has no volume",
	} {
		entries, err := all.selectEntries(name)
		got := ""
		for _, v := range entries {
			got += v.Entry
		}
		if got != want && (err == nil || len(want) < 4 || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestUndeleteFailsWhileAVolumeOfTheServiceAwaitsDeletion(t *testing.T) {
	set := marathon.VolumeSet{ServiceID: "/shop/db", Host: "n2", State: storage.Wiping, CopyOf: new(0)}
	set.Volumes = slices.Grow(set.Volumes, 1)[:1]
	for name, incomplete := range map[string]bool{"shop": true, "/shop/db": true, "shopping": false, "9c41d07b": false} {
		err := checkNoneLeftBehind(name, map[string]marathon.VolumeSet{"i": set}, nil)
		if (err != nil) != incomplete {
			t.Errorf("%s: got the error %v, want incomplete=%v", name, err, incomplete)
		}
	}
}

func TestUndeleteSelectsAStandbyCopyOnlyIfNamedOrTheLastCopy(t *testing.T) {
	entry := func(name, service string, generation uint64, index *int) Stored {
		v := Stored{Entry: name, Index: index}
		v.Kind, v.Owner, v.Instance, v.ID, v.Generation = apitypes.ServiceVolume, service, name, name, generation
		return v
	}
	all := inventory{Volumes: []Stored{
		entry("a", "/shop/db", 1, new(0)), entry("b", "/shop/db", 0, nil), entry("c", "/shop/till", 0, nil),
	}}
	for name, want := range map[string]string{"/shop/db": "a", "/shop": "ac", "b": "b"} {
		entries, err := all.selectEntries(name)
		got := ""
		for _, v := range entries {
			got += v.Entry
		}
		if err != nil || got != want {
			t.Errorf("%q: got %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestUndeleteDoesNotWaitForCopiesThatNoInstanceNeeds(t *testing.T) {
	for name, c := range map[string]struct {
		service    string
		index      *int
		generation uint64 // of the undeleted volume of the index 0
		incomplete bool
	}{
		"standby":        {"/shop/db", nil, 2, false},
		"retained":       {"/shop/db", new(0), 3, false},
		"group copy":     {"/shop/@files", new(0), 3, false},
		"live":           {"/shop/db", new(0), 2, true},
		"other instance": {"/shop/db", new(1), 3, true},
	} {
		set := marathon.VolumeSet{ServiceID: c.service, State: storage.Wiping, CopyOf: c.index}
		set.Volumes = []marathon.LocalVolume{{}}
		back := Stored{Kind: apitypes.ServiceVolume, Owner: "/shop/db", Index: new(0), Generation: c.generation}
		err := checkNoneLeftBehind("shop", map[string]marathon.VolumeSet{"i": set}, []Stored{back})
		if (err != nil) != c.incomplete {
			t.Errorf("%s: got the error %v, want incomplete=%v", name, err, c.incomplete)
		}
	}
}

func TestRepeatedUndeleteSelectsNoCopies(t *testing.T) {
	all := inventory{Volumes: []Stored{
		{Kind: apitypes.GroupVolume, Owner: "/shop", ID: "files"},
		{Kind: apitypes.GroupVolume, Owner: "/shop", ID: "files~faeb4b4d", Entry: "a"},
		{Kind: apitypes.ServiceVolume, Owner: "/shop/db", ID: "live", Instance: "live", Generation: 1},
		{Kind: apitypes.ServiceVolume, Owner: "/shop/db", ID: "standby", Instance: "standby", Entry: "b"},
	}}
	if entries, err := all.selectEntries("shop"); err == nil {
		t.Errorf("got %+v", entries)
	}
}

func TestUndeleteOfAGroupSelectsEarlierDeletionsToo(t *testing.T) {
	var all inventory
	add := func(entry, service string, index int, minute int64) {
		all.Volumes = append(all.Volumes, Stored{
			Kind: apitypes.ServiceVolume, Owner: service, ID: entry, Instance: entry, Entry: entry, Index: &index,
			Deleted: time.Unix(60*minute, 0),
		})
	}
	add("a", "/shop/unrelated", 0, 0)
	add("b", "/shop/db", 0, 0) // the node of the other instance was down
	add("c", "/shop/web", 0, 12)
	add("d", "/shop/db", 1, 13)
	for name, want := range map[string]string{"shop": "abcd", "shop/unrelated": "a"} {
		entries, err := all.selectEntries(name)
		got := ""
		for _, v := range entries {
			got += v.Entry
		}
		if err != nil || got != want {
			t.Errorf("%q: got %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestUndeleteListsAllVersionsNewestFirst(t *testing.T) {
	var all inventory
	for minute, entry := range []string{"oldest", "single", "middle", "newest"} {
		v := Stored{Kind: apitypes.GroupVolume, Owner: "/p1", ID: "data", Entry: entry}
		v.Deleted = time.Unix(60*int64(minute), 0)
		if entry == "single" {
			v.ID = "logs"
		}
		all.Volumes = append(all.Volumes, v)
	}
	_, err := all.selectEntries("p1")
	if err == nil || !regexp.MustCompile(`: newest .*; middle .*; single .*; oldest `).MatchString(err.Error()) {
		t.Errorf("got %v", err)
	}
}
