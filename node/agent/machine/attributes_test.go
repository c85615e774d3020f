package machine

import (
	"maps"
	"testing"
)

func TestAttributeTextsListsNumbersAsTyped(t *testing.T) {
	got := AttributeTexts("shop: 007;rack:a;os:22.10\nfloor:3;ports:[1-2]")
	if want := map[string]string{"shop": "007", "os": "22.10", "floor": "3"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
