package cron

import (
	"fmt"
	"strings"
	"testing"
)

func TestExpressionsThatOtherProgramsReadDifferentlyAreAmbiguous(t *testing.T) {
	for text, want := range map[string]string{
		"30 4 1,15 * 5":          "both",
		"0 9 1-7 * MON":          "both",
		"0 4 1 * 0-6":            "both", // daily in Unix cron
		"0 4 1-31 * 1":           "both", // likewise
		"0 4 1-31 * 1-7":         "<nil>",
		"0 0 4 * * *":            "seconds",
		"0 9 13 * FRI 2000-2199": "<nil>",
		"0 9 */2 * FRI":          "<nil>",
		"0 9 ? * MON#1":          "<nil>",
		"0 9 13 * *":             "<nil>",
		"@daily":                 "<nil>",
	} {
		if _, err := Parse(text); err != nil {
			t.Error(err)
		}
		if err := CheckUnambiguous(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
