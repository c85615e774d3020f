package job

import (
	"encoding/json"
	"slices"
	"testing"
	"time"
)

func TestPeriodSelectsOverlappingRuns(t *testing.T) {
	var j job
	err := json.Unmarshal([]byte(`{"history": {"successCount": 9, "successfulFinishedRuns": [
		{"id": "c", "createdAt": "2026-01-08T00:00:00.000+0000", "finishedAt": "2026-01-09T00:00:00.000+0000"},
		{"id": "b", "createdAt": "2026-01-03T00:00:00.000+0000", "finishedAt": "2026-01-07T00:00:00.000+0000"},
		{"id": "a", "createdAt": "2026-01-01T00:00:00.000+0000", "finishedAt": "2026-01-02T00:00:00.000+0000"}]}}`), &j)
	if err != nil {
		t.Fatal(err)
	}
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

	if got := j.runsBetween(day(4), day(5)); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got the runs %v, want b", got)
	}
	if got := j.History.evictedUntil(); !got.Equal(day(2)) {
		t.Errorf("runs are missing until %v, want the end of the oldest one", got)
	}
}
