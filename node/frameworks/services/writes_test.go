package services

import (
	"bytes"
	"testing"
)

func TestStartIsStoredWithTheFirstHealthResult(t *testing.T) {
	const groupVolumeField = `"container":{"volumes":[{"containerPath":"data","mode":"RW","groupVolume":"."}]},`
	for fields, storesStart := range map[string]bool{
		checkField: false, "": true, volumeField + checkField: true,
		checkField + `"restartPolicy":"never","unreachableStrategy":"disabled",`: true,
		checkField + imageField + inProject + ",":                                true, // it keeps its writable layer
		checkField + groupVolumeField:                                            true,
	} {
		w := newWorld(t)
		w.perform(`run :: {"id":"/web",` + fields + `"cmd":"x"}`)
		w.perform("offer a " + roomyOffer + " role=" + w.s.App("/web").Role)
		key := instanceKeys + w.ids["web#1"]
		isStored := func() bool { return bytes.Contains(w.entries[key], []byte("TASK_RUNNING")) }

		w.perform("is web#1 RUNNING")
		if isStored() != storesStart {
			t.Errorf("%s: the start was stored: %t, want %t", fields, isStored(), storesStart)
		}
		w.perform("lead", "is web#1 RUNNING healthy")
		if !isStored() {
			t.Errorf("%s: the healthy instance was not stored", fields)
		}
	}
}
