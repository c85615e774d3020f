package volumeclient

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func TestListShowsVolumeOnceWhileItIsTrashed(t *testing.T) {
	var missing, entry Stored
	missing.ID, missing.Instance, missing.Problem = "a", "i", "does not exist"
	entry.ID, entry.Instance, entry.Entry = "a", "i", "e"
	for state, want := range map[string]int{storage.Wiping: 1, storage.InUse: 2} {
		all := inventory{Volumes: []Stored{missing, entry}}
		all.omitTrashedDuplicates(map[string]marathon.VolumeSet{"i": {State: state}})
		if len(all.Volumes) != want || !all.Volumes[want-1].trashed() {
			t.Errorf("%s: got %v, want %d rows", state, all.Volumes, want)
		}
	}
}

func TestCopyOfGroupVolumeIsNamedByItsPath(t *testing.T) {
	var v Stored
	v.Kind, v.ID, v.Owner = apitypes.ServiceVolume, "_shop/compose/x#4f1c09ab-1", "/shop/@compose@x"
	all, c, out := inventory{Volumes: []Stored{v}}, &cobra.Command{}, &strings.Builder{}
	c.SetOut(out)
	output.AddFlag(c)
	if err := output.Show(c, all, all.print); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ") + SuggestForMove(marathon.Move{Service: v.Owner}, "--cancel")
	if !strings.Contains(got, "4f1c09ab copy /shop/compose/x") || strings.Contains(got, "@") {
		t.Errorf("got %q", got)
	}
}

func TestPlaceholderIsOmittedOnlyIfItsVolumeIsElsewhere(t *testing.T) {
	volume := func(name, node string, placeholder bool) Stored {
		v := apitypes.Volume{Kind: apitypes.GroupVolume, Owner: "/shop", ID: name, Placeholder: placeholder}
		return Stored{Volume: v, Node: node}
	}
	all := inventory{Volumes: []Stored{volume("logs", "a", true), volume("logs", "b", false), volume("new", "c", true)}}
	all.omitPlaceholders()
	if len(all.Volumes) != 2 || all.Volumes[0].Node != "b" || all.Volumes[1].Node != "c" {
		t.Errorf("got %v, want the volumes on b and c", all.Volumes)
	}
}

func TestListMarksIncompleteCopyInTheTrash(t *testing.T) {
	var v Stored
	v.Entry, v.Incomplete = "e", true
	all, c, out := inventory{Volumes: []Stored{v}}, &cobra.Command{}, &strings.Builder{}
	c.SetOut(out)
	output.AddFlag(c)
	if err := output.Show(c, all, all.print); err != nil || !strings.Contains(out.String(), "incomplete, trashed as e") {
		t.Errorf("got %q, %v", out, err)
	}
}
