package service

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/volume/lineage"
	"muster/node/agent/volume"
)

func TestExportRejectsAnIncompleteStandbyCopy(t *testing.T) {
	root, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	for state, want := range map[volume.Copy]error{
		{}: volume.ErrIncomplete, {Pass: "1", Pending: "2"}: volume.ErrIncomplete, {Pass: "1"}: nil,
	} {
		state.First.ID = "data"
		if err := volume.WriteCopy(root, state); err != nil {
			t.Fatal(err)
		}
		c, file := exportCommand(), filepath.Join(t.TempDir(), "db.tar.zst")
		c.SetContext(t.Context())
		c.SetOut(io.Discard)
		if err := export(c, []string{nodeScheme + root.Name(), file}); !errors.Is(err, want) {
			t.Errorf("%+v: got the error %v, want %v", state, err, want)
		}
		if _, err := os.Stat(file); (err == nil) != (want == nil) {
			t.Errorf("%+v: Stat() = %v, want an archive only of a complete copy", state, err)
		}
	}
}

func TestExportRejectsACopyWithoutAPass(t *testing.T) {
	dir := t.TempDir()
	if err := lineage.Write(dir, lineage.New("copy")); err != nil {
		t.Fatal(err)
	}
	c := exportCommand()
	c.SetContext(t.Context())
	c.SetOut(io.Discard)
	if err := export(c, []string{nodeScheme + dir, "-"}); !errors.Is(err, volume.ErrBlank) {
		t.Errorf("got the error %v", err)
	}
}
