package daemonlog

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"
	"time"
)

func readAll(t *testing.T, l *Log) []byte {
	text, _, stop, err := l.Follow()
	if err != nil {
		t.Fatal(err)
	}
	stop()
	return text
}

func TestLogIsLimitedAndSurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	l := New(dir)
	_, later, stop, _ := l.Follow()
	defer stop()
	for i := range 2000 {
		fmt.Fprintf(l, "%4000d\n", i)
	}
	for range later { // a follower that does not read is dropped
	}
	if text := readAll(t, New(dir)); len(text) < maxFile || len(text) > 2*maxFile || !bytes.HasSuffix(text, []byte("1999\n")) {
		t.Errorf("got %d bytes", len(text))
	}
}

func TestLogIsReadableWhileWritesFail(t *testing.T) {
	l := New(filepath.Join(t.TempDir(), "missing"))
	for i := range 100 {
		fmt.Fprintf(l, "%4000d\n", i)
	}
	if text := readAll(t, l); len(text) > maxUnwritten || !bytes.HasSuffix(text, []byte(" 99\n")) {
		t.Errorf("got %d bytes", len(text))
	}
}

func TestSinceAndTailSelectWholeLines(t *testing.T) {
	const recent = "time=2026-01-02T00:00:00.000Z msg=b\npanic: b\n"
	text := []byte("time=2026-01-02T00:00:00.000+01:00 msg=a\npanic: a\n" + recent)
	for _, got := range [][]byte{Since(text, time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)), Tail(text, 2), Tail([]byte(recent), 9)} {
		if string(got) != recent {
			t.Errorf("got %q", got)
		}
	}
}
