package image

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate"
	"muster/isolate/isolatetest/registry"
)

func TestRepeatedUseWritesCatalogOncePerMinute(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	img := s.mustPull(t, Request{Name: r.Push("x:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))})
	for _, use := range []struct {
		workload       string
		at, wantStored int64 // Unix time
	}{{"web", 60, 60}, {"web", 70, 60}, {"", 80, 60}, {"db", 90, 90}, {"db", 110, 90}, {"db", 120, 120}} {
		if err := s.markUsed(use.workload, ids(img), time.Unix(use.at, 0)); err != nil {
			t.Fatal(err)
		}
		var stored catalog
		if err := readJSON(s.path("catalog.json"), &stored); err != nil {
			t.Fatal(err)
		}
		listed, onDisk := s.List()[0].Used.Unix(), stored.Images[img.ID].Used.Unix()
		if listed != use.at || onDisk != use.wantStored {
			t.Errorf("%+v: the last use is listed as %d and stored as %d", use, listed, onDisk)
		}
		if use.workload != "" && !slices.Equal(stored.Retained[use.workload], ids(img)) {
			t.Errorf("%+v: the stored catalog retains %v", use, stored.Retained)
		}
	}
}

func TestRetainedWorkloadsAreLimited(t *testing.T) {
	images := []string{"image"}
	c, containers := catalog{Retained: map[string][]string{"upgraded": images}}, map[isolate.ID]use{"c": {images, "db"}}
	c.retain("db", images, containers)
	c.retain("marathon/db.shop/main", images, containers)
	for i := range maxRetained + 10 {
		if c.retain(fmt.Sprint("preview", i), images, containers); i == maxRetained {
			clear(containers)
		}
	}
	for workload, want := range map[string]bool{
		"upgraded": true, "db": true, "marathon/db.shop/main": true, "preview0": false, "preview100": true,
	} {
		if got := c.Retained[workload] != nil; got != want {
			t.Errorf("%s is retained: %v", workload, got)
		}
	}
	if len(c.Retained) != maxRetained+1 || len(c.RetainedOrder) != maxRetained {
		t.Errorf("%d workloads are retained, and %d are ordered", len(c.Retained), len(c.RetainedOrder))
	}
}

func TestUseRecordsItsWorkload(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	img := s.mustPull(t, Request{Name: r.Push("x:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))})
	var stored use
	err := errors.Join(s.recordUse("c", "db", ids(img)), readJSON(s.path("containers", "c", "use.json"), &stored))
	if err != nil || stored.Workload != "db" || s.uses["c"].Workload != "db" || len(s.catalog.RetainedOrder) != 1 {
		t.Errorf("stored %v, in memory %v, order %v: %v", stored, s.uses, s.catalog.RetainedOrder, err)
	}
}

func TestBusyGroupLosesItsOldestWorkloadFirst(t *testing.T) {
	for _, test := range []struct {
		older []string // than the busy group's
		busy  string
		newer []string
	}{
		{older: []string{"metronome/teams.a.backup/x"}, busy: "marathon/p%d.b.teams/main"},
		{older: []string{"marathon/db.a.teams/main"}, busy: "metronome/teams.b.p%d/x"},
		{older: []string{"marathon/db/a.b", "task"}, busy: "marathon/web.pr%d.shop/main"},
		{older: []string{"marathon/db.eu.shop/main"}, busy: "marathon/p%d.shop/main"},
		{busy: "marathon/web.pr%d.shop/main", newer: []string{"metronome/shop.prod.backup/x", "metronome/shop.prod.report/x"}},
		{busy: "marathon/web.pr%d/main", newer: []string{"metronome/backup/x", "metronome/report/x"}},
	} {
		workloads := slices.Clone(test.older)
		for i := range minLargeGroup {
			workloads = append(workloads, fmt.Sprintf(test.busy, i))
		}
		workloads = append(workloads, test.newer...)
		if got := firstOfLargestGroup(workloads); got != len(test.older) {
			t.Errorf("%+v: chose %s", test, workloads[got])
		}
	}
}
