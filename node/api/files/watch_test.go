package files

import (
	"os"
	"path/filepath"
	"testing"
)

func TestWatchersShareOneInstanceUntilTheLastStops(t *testing.T) {
	name := filepath.Join(t.TempDir(), "stdout")
	w := &watcher{}
	if _, err := w.add(name, func() {}); err == nil || w.events != nil {
		t.Fatalf("watching a missing file: got %v, and the instance %v", err, w.events)
	}
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	changed := make(chan struct{}, 10)
	stopFirst, err := w.add(name, func() { t.Error("a stopped watcher was called") })
	if err != nil {
		t.Fatal(err)
	}
	stopSecond, err := w.add(name, func() { changed <- struct{}{} })
	if err != nil {
		t.Fatal(err)
	}
	stopFirst()

	if err := os.WriteFile(name, []byte("line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	<-changed
	stopSecond()
	if w.events != nil {
		t.Error("the instance is still open")
	}
}
