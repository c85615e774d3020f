package check_test

import (
	"strings"
	"testing"

	"muster/deploy/faults/check"
	"muster/deploy/faults/history"
)

func TestNotesOfServicesAndJobs(t *testing.T) {
	for _, c := range []struct{ notes, want string }{
		{"mounted /db 0 a; mounted /db 1 b; mounted /db 0 a", ""},
		{"mounted /db 0 a; mounted /db 0 b", "I10: instance 0 of /db had data a and started with b"},
		{"mounted /db 0 a; mounted /db 1 a", "I10: instance 1 of /db started with the data of instance 0 of /db"},
		{"mounted /db 0 a; machines-lost; mounted /db 0 b", ""},
		{"mounted /db 0 a; mounted /db 0 a; duplicate /db 0 a", "I5: instance 0 of /db ran twice at once"},
		{"mounted /db - a; mounted /db - b", ""},
		{"started parent 1; finished parent 1; started child 2; succeeded parent 1", ""},
		{"started parent 1; started parent 1", "jobs: run 1 of parent started twice"},
		{"started parent 1; machines-lost; started parent 1", ""},
		{"started parent 1; started child 2", "jobs: child started 1 times after 0 runs of parent"},
		{"started parent 1; succeeded parent 1", "jobs: run 1 of parent counts as successful but did not finish"},
		{"started scheduled 20260101000100abcde; started scheduled 20260101000200abcde", ""},
		{
			"started scheduled 20260101000100abcde; started scheduled 20260101000100vwxyz",
			"jobs: run 20260101000100 of scheduled started twice",
		},
	} {
		var records []history.Record
		for line := range strings.SplitSeq(c.notes, ";") {
			w := append(strings.Fields(line), "", "", "")
			records = append(records, history.Record{Note: &history.WorkloadEvent{
				Event: w[0], Owner: w[1], Key: w[2], Mark: w[3],
			}})
		}
		var got []string
		for _, v := range check.All(records) {
			got = append(got, v.String())
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", c.notes, got, c.want)
		}
	}
}
