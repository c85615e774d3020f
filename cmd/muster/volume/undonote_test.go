package volume

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/client"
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
