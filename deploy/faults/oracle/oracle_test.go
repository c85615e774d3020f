package oracle

import (
	"strings"
	"testing"
)

const twoSessions = "start db a; ack db a a=5; start db b a=6; ack db b b=2;"

func TestOracleFindsViolations(t *testing.T) {
	for journal, want := range map[string]string{
		"start db c a=5 b=2":                       "",
		"start other c":                            "",
		"start db c a=5 b=1":                       "data loss",
		"start db c a=5":                           "data loss",
		"start db c a=0":                           "starts empty",
		"ack db a a=6":                             "runs twice",
		"revert db -; start db c a=6":              "",
		"revert db -; start db c a=4":              "data loss",
		"revert db -; start db c":                  "starts empty",
		"revert db -; settle db -; start db c a=5": "data loss",
		"restore db - a=3; start db c a=4":         "",
		"restore db - a=3; start db c a=2":         "data loss",
		"restore other - a=3; start db c a=3":      "data loss",

		"restore db - a=3; start db c a=5 b=2; start db d a=3":           "",
		"restore db - a=3; start db c a=3; ack db c c=1; start db d a=3": "data loss",

		"overlap db -; start db c a=5 b=2; ack db b b=3":                 "",
		"overlap db -; start db c a=5 b=2; ack db a a=6":                 "runs twice",
		"overlap db -; start db c a=5 b=2; exclusive db -":               "",
		"overlap db -; start db c a=5 b=2; ack db b b=3; exclusive db -": "runs twice",
		"overlap db -; start db c a=5 b=2; exclusive db -; ack db b b=3": "runs twice",
		"overlap db -; start db c a=5 b=2; settle db -; ack db b b=3":    "runs twice",

		"overlap db -; start db c a=5 b=2; ack db c c=1; ack db b b=3; revert db -; start db d a=5 b=3": "",
		"overlap db -; start db c a=5 b=2; ack db c c=1; ack db b b=3; revert db -; start db d a=5 b=2": "data loss",
	} {
		o := New()
		for line := range strings.SplitSeq(twoSessions+journal, ";") {
			if err := o.Apply(line); err != nil {
				t.Fatal(err)
			}
		}
		if got, _, _ := strings.Cut(strings.Join(o.Violations, "\n"), ":"); got != want {
			t.Errorf("%s: got %q, want %q", journal, o.Violations, want)
		}
	}
}

func FuzzJournal(f *testing.F) {
	f.Add(twoSessions + "revert db -; start db c a=-1")
	f.Fuzz(func(t *testing.T, journal string) {
		o := New()
		for line := range strings.SplitSeq(journal, ";") {
			if o.Apply(line) == nil && len(o.Acknowledged().Missing(o.Current("db"))) > 0 {
				t.Fatalf("after %q, the oracle requires writes that were not acknowledged", line)
			}
		}
	})
}
