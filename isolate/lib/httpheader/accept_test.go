package httpheader

import (
	"strings"
	"testing"
)

func TestQualityIsThatOfTheMostSpecificEntry(t *testing.T) {
	for header, want := range map[string]float64{
		"": 0, "text/plainer": 0, "application/json": 0, "text/plain;q=0, */*": 0,
		"text/plain": 1, "Text/Plain; charset=utf-8": 1, "application/json\ntext/plain": 1, ";;, text/plain": 1,
		"*/*;q=0.1": 0.1, "*/*, text/plain; q=0.5": 0.5,
	} {
		if got := Quality(strings.Split(header, "\n"), "text/plain", "*/*"); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
}
