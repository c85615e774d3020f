package logs

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"
)

func TestPositionAtFollowsRotation(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	live, err := os.OpenFile(dir.Name()+"/stdout", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer live.Close()
	for second := range int64(5) {
		_, err := live.Write(bytes.Repeat([]byte("x"), 5000))
		if err := errors.Join(err, New(slog.New(slog.DiscardHandler)).Rotate(dir, "stdout", Limit{8192, 9}),
			os.Chtimes(live.Name(), time.Time{}, time.Unix(second, 0)), RecordTime(dir, "stdout")); err != nil {
			t.Fatal(err)
		}
	}
	for second := range int64(6) {
		if got, err := PositionAt(dir, "stdout", time.Unix(second, 0)); got != 5000*second {
			t.Errorf("second %d: got %d, %v", second, got, err)
		}
	}
}

func TestThinnedSamplesStayWithinAQuarterOfTheirAge(t *testing.T) {
	const day = 86400_000
	var samples []Sample
	for now := int64(0); now <= day; now += 1000 {
		samples = thinSamples(append(samples, Sample{Time: now}))
	}
	for i, s := range samples[1:] {
		if gap := s.Time - samples[i].Time; gap > max(1000, (day-s.Time)/4) || i >= maxSamples {
			t.Errorf("sample %d: a gap of %d ms at an age of %d ms", i, gap, day-s.Time)
		}
	}
}
