package volumeclient

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func TestUndoNotePromisesTheTrashOnlyIfAllNodesHaveOne(t *testing.T) {
	for want, got := range map[string]string{
		"Deleted volumes stay":      undoNote(nil, nil),
		"Warning: this node has no": undoNote(nil, &client.StatusError{Code: http.StatusNotFound}),
		"Warning: failed to check":  undoNote(nil, context.DeadlineExceeded),
		"Warning: old did not":      undoNote([]apitypes.UnreachableNode{{Node: "old"}}, nil),
	} {
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want the prefix %q", got, want)
		}
	}
}

func TestUndoNoteChecksOnlyTheNodesOfTheVolumes(t *testing.T) {
	one := []marathon.LocalVolume{{ID: "v"}}
	got := nodesWithVolumes([]apitypes.NodeView{{Name: "n1", Hostname: "a"}, {Name: "n2", Hostname: "b"}},
		map[string]marathon.VolumeSet{
			"1": {ServiceID: "/db", Host: "a", Volumes: one}, "2": {ServiceID: "/web", Host: "b", Volumes: one},
		}, func(v apitypes.Volume) bool { return v.Owner == "/db" })
	if len(got) != 1 || got[0] != "n1" {
		t.Errorf("got %q, want only n1", got)
	}
}

func TestUndoNoteDoesNotTakeADeadNodeForAnOldOne(t *testing.T) {
	nodes := []apitypes.NodeView{
		{Name: "dead", Version: "0.5.0", Format: 5}, {Name: "unseen"}, {Name: "old", Version: "0.3.0", Format: 3},
	}
	if got := mayLackTrash(nodes, []string{"dead", "unseen", "old", "*"}); strings.Join(got, " ") != "old *" {
		t.Errorf("got %q, want only the old node and *", got)
	}
	if got := mayLackTrash(nodes[:2], []string{"*"}); len(got) > 0 {
		t.Errorf("got %q, want no query", got)
	}
}
