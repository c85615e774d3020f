package volumeclient

import (
	"slices"
	"strings"
	"testing"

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
	set := marathon.VolumeSet{ServiceID: "/shop/db", Host: "n2", State: storage.Wiping}
	set.Volumes = slices.Grow(set.Volumes, 1)[:1]
	for name, incomplete := range map[string]bool{"shop": true, "/shop/db": true, "shopping": false, "9c41d07b": false} {
		if err := checkNoneLeftBehind(name, map[string]marathon.VolumeSet{"i": set}); (err != nil) != incomplete {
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
