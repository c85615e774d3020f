package outputs

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/logs"
	"muster/node/agent/loop"
)

func TestFilesArePolledEverySecondButListedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		l, listings := loop.New(), 0
		go l.Run(ctx)
		var running []File
		w := NewWatcher(l, func() []File { listings++; return running }, slog.New(slog.DiscardHandler))
		start := func() string {
			dir := t.TempDir()
			files := Rules{Stdout: logs.Limit{Size: 64 << 10, Keep: 1}}.Files(dir, dir, nil)
			l.Post(func() { running = append(running, files...); w.ContainerStarted(files) })
			return filepath.Join(dir, "stdout")
		}
		wait := func(d time.Duration) { time.Sleep(d); synctest.Wait() }
		expectRotation := func(file string) {
			t.Helper()
			if err := os.WriteFile(file, make([]byte, 100<<10), 0o600); err != nil {
				t.Fatal(err)
			}
			wait(interval)
			if _, err := os.Stat(file + ".1"); err != nil {
				t.Errorf("not rotated within a second: %v", err)
			}
		}

		first := start()
		wait(6*listInterval + interval/2)
		if listings > 2 {
			t.Errorf("listed the files %d times in a minute", listings)
		}
		expectRotation(first)
		expectRotation(start())

		l.Post(func() { running = nil })
		wait(listInterval + 2*interval)
		if w.watch != nil {
			t.Error("polling continues without containers")
		}
	})
}

func TestQuietFileIsPolledRarelyButRotatedWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		stdout := filepath.Join(dir, "stdout")
		limit := logs.Limit{Size: 64 << 10, Keep: 3}
		w := NewWatch(slog.New(slog.DiscardHandler))
		w.SetFiles(t.Context(), Rules{Stdout: limit, Stderr: limit}.Files(dir, dir, nil))
		countPolls := func(d time.Duration) (polls int) {
			for range d / interval {
				time.Sleep(interval)
				w.Poll(t.Context())
				if w.files[stdout].polled.Equal(time.Now()) {
					polls++
				}
			}
			return polls
		}

		// The first write creates the file, and the second one follows an event.
		for _, rotated := range []string{".1", ".2"} {
			countPolls(2 * quietInterval)
			if polls := countPolls(time.Minute); polls != 1 {
				t.Errorf("polled a quiet file %d times in a minute, want 1", polls)
			}
			countPolls(3 * interval)
			if err := os.WriteFile(stdout, make([]byte, 100<<10), 0o600); err != nil {
				t.Fatal(err)
			}
			if polls := countPolls(5 * interval); polls != 5 {
				t.Errorf("polled a file %d times in the five seconds after a write, want 5", polls)
			}
			if _, err := os.Stat(stdout + rotated); err != nil {
				t.Errorf("not rotated: %v", err)
			}
		}

		countPolls(2 * quietInterval)
		descriptor := w.files[stdout].descriptor
		w.SetFiles(t.Context(), nil)
		if files := quietFiles.files[descriptor]; files != nil {
			t.Errorf("%d files are still watched", len(files))
		}
	})
}

func TestEmptyFileIsQuietFromTheStart(t *testing.T) {
	dir := t.TempDir()
	stdout := filepath.Join(dir, "stdout")
	if err := os.WriteFile(stdout, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	w := NewWatch(slog.New(slog.DiscardHandler))
	w.SetFiles(t.Context(), Rules{Stdout: logs.Limit{Size: 64 << 10, Keep: 1}}.Files(dir, dir, nil))
	defer w.SetFiles(t.Context(), nil)
	w.Poll(t.Context())
	if !w.allQuiet {
		t.Error("an empty file is polled every second")
	}

	if err := os.WriteFile(stdout, make([]byte, 100<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Poll(t.Context())
	if _, err := os.Stat(stdout + ".1"); err != nil {
		t.Errorf("not rotated by the first poll after a write: %v", err)
	}
}

func TestInterruptedRotationOfAnEmptyFileIsResumed(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"stdout": "", ".stdout.cut": "old output"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w := NewWatch(slog.New(slog.DiscardHandler))
	w.SetFiles(t.Context(), Rules{Stdout: logs.Limit{Size: 64 << 10, Keep: 1}}.Files(dir, dir, nil))
	if got, err := os.ReadFile(filepath.Join(dir, "stdout.1")); string(got) != "old output" {
		t.Errorf("the rotated file has %q (error: %v), want the old output", got, err)
	}
}
