package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/muster/volumeclient"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/transfer"
)

func TestMergeCopiesListsEachCopyOnceUnderItsInstance(t *testing.T) {
	id := func(n int) string {
		return placement.InstanceID("/db", fmt.Sprintf("%08d-0000-4000-8000-000000000000", n))
	}
	sets := []marathon.VolumeSet{
		{InstanceID: id(0), State: storage.Orphaned},
		{InstanceID: id(1), State: storage.Standby, CopyOf: new(1)},
		{InstanceID: id(2), State: storage.Standby, CopyOf: new(0), Time: time.Unix(20, 0)},
		{InstanceID: id(3), State: storage.InUse, Index: new(0), Host: "shop1"},
		{InstanceID: id(4), State: storage.Wiping},
		{InstanceID: id(5), State: storage.Waiting, Index: new(1), Host: "shop2"},
	}
	onNodes := make([]volumeclient.Stored, 5)
	for n := range onNodes {
		onNodes[n].Instance = id(n)
	}
	onNodes[3].Problem = "disk failed"
	trashed := &onNodes[4]
	trashed.Entry, trashed.Index, trashed.Deleted = "e", new(0), time.Unix(10, 0)
	onNodes = append(onNodes, *trashed) // a second volume of the same instance
	incomplete := *trashed
	incomplete.Instance, incomplete.Deleted, incomplete.Incomplete = id(6), time.Unix(5, 0), true
	onNodes = append(onNodes, incomplete)
	stored := []transfer.StoredBackup{
		{Location: "/b/new", Time: time.Unix(30, 0), Verified: true},
		{Location: "s3://b/shop2", Time: time.Unix(30, 0), Node: "shop2"},
		{Location: "s3://b/shop3", Time: time.Unix(30, 0), Node: "shop3", Verified: true},
	}
	var got []string
	for _, v := range mergeCopies(sets, onNodes, stored) {
		got = append(got, strings.TrimSpace(fmt.Sprintln(*cmp.Or(v.Index, new(-1)), v.State, v.Name, v.Note)))
	}
	want := []string{
		"0 live 00000003 disk failed",
		"0 backup node:/b/new",
		"0 standby 00000002",
		"0 trashed 00000004 0s left",
		"0 trashed 00000006 incomplete; 0s left",
		"1 live 00000005 its node has not reported it",
		"1 backup s3://b/shop2 not verified",
		"1 standby 00000001 incomplete: waiting for the first pass",
		"-1 backup s3://b/shop3",
		"-1 retained 00000000 orphaned",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestSpareVolumeDoesNotHideTheInstanceOnItsNode(t *testing.T) {
	all := []volumeCopy{
		{Name: "live", Index: new(1), State: liveCopy, Node: "shop2"},
		{Name: "spare", Index: new(2), State: storage.Spare, Node: "shop2"},
	}
	for host, index := range map[string]int{"": 1, "shop2": 0} {
		if got, node := copiesOfInstance(slices.Clone(all), index, host); len(got) != 1 || got[0].Name != "live" ||
			node != "shop2" {
			t.Errorf("host %q: got %+v on %s", host, got, node)
		}
	}
}
