package job

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/frameworks/jobs"
)

func TestShowNamesTheRunThatARetryRepeats(t *testing.T) {
	j := job{Job: &jobs.Job{ID: "a"}, History: history{
		Failed:     []finishedRun{{ID: "first", Items: jobs.Items{Unfinished: "2-4"}}},
		Successful: []finishedRun{{ID: "second", RetryOf: "first", Parameters: map[string]string{"DAY": "1"}}},
	}}
	_, notes := j.runRows()
	got := fmt.Sprint(notes)
	if !strings.Contains(got, `DAY="1" (retry of run first)`) || strings.Contains(got, "muster job retry") {
		t.Errorf("got the notes %s, want the retry's origin and no advice to retry again", got)
	}
}
