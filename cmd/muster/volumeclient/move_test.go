package volumeclient

import (
	"testing"

	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func TestSuggestionNamesTheOperationAndItsInstance(t *testing.T) {
	for kind, command := range map[string]string{storage.Restore: "volume restore", storage.Relocation: "service move"} {
		got := SuggestForMove(marathon.Move{Kind: kind, Service: "/till", Index: 7}, "--cancel")
		if want := "`muster " + command + " /till --index 7 --cancel`"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
