package localdata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"

	"muster/node/volumes/archive"
)

func TestArchiveOfChangingSourceCannotBeRestored(t *testing.T) {
	for name, change := range map[string]func(string) error{
		"none":       func(string) error { return nil },
		"grown":      func(file string) error { return os.Truncate(file, 9) },
		"unreadable": os.Remove,
	} {
		dir := t.TempDir()
		writeErr := os.WriteFile(dir+"/db", []byte("data"), 0o600)
		tree, err := Scan(dir)
		if err := errors.Join(writeErr, err, change(dir+"/db")); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		writeErr = archive.WriteEntries(&out, tree.Size, tree.WriteAll)
		if _, err := archive.Verify(&out); (err == nil) != (name == "none") || (writeErr == nil) != (err == nil) {
			t.Errorf("%s: writing returned %v, and verifying %v", name, writeErr, err)
		}
	}
}

func TestFileThatAnotherCheckoutLacksIsNotAnEdit(t *testing.T) {
	before := Index{"db": "1 600"}
	for _, step := range []struct {
		index Index
		want  string
	}{
		{Index{}, "[] [db]"},
		{Index{}, "[] []"},
		{Index{"db": "1 600"}, "[] []"},
		{Index{"db": "2 600"}, "[{db 1 2 false false}] []"},
	} {
		if got := fmt.Sprint(step.index.Advance(before)); got != step.want {
			t.Errorf("from %v to %v: got %s, want %s", before, step.index, got, step.want)
		}
		before = step.index
	}
}

func TestRunningContainerBlocksImport(t *testing.T) {
	d := Docker{project: "shop"}
	if err := json.Unmarshal([]byte(`[
		{"State": {"Running": true}, "Mounts": [{"Name": "pg", "RW": true}, {"Source": "/p/data/db", "RW": true},
			{"Source": "/p/html"}, {"Source": "/", "RW": true}]},
		{"Mounts": [{"Name": "stopped", "RW": true}]}]`), &d.containers); err != nil {
		t.Fatal(err)
	}
	for source, blocked := range map[string]bool{"pg": true, "/p/data": true, "/p/html": false, "stopped": false} {
		if err := d.CheckStopped(source); (err != nil) != blocked {
			t.Errorf("%s: got %v", source, err)
		}
	}
}
