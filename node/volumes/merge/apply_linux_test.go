package merge

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestApplyKeepsChangesOfContainers(t *testing.T) {
	for _, c := range []struct {
		name, container string
		force           bool
		want            string // the conflicts, and then the content of all files
	}{
		{"unchanged", "echo data >z", false, "new new data"},
		{"only the mode changed", "chmod 600 d/b", false, "new new"},
		{"interrupted", "echo new >a", false, "new new"},
		{"written", "echo data >d/b", false, "d/b old data"},
		{"deleted", "rm -r d", false, "d/b old"},
		{"pipe", "rm d/b; mkfifo d/b", false, "d/b old"},
		{"journal", "echo data >d/b-wal", false, "d/b old old data"},
		{"written and forced", "echo data >d/b", true, "new new data"},
		{"deleted and forced", "rm -r d", true, "new new"},
		{"link out of the volume", "mv d ../w; ln -s ../w d", true, "error old old"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			check := func(err error) {
				if t.Helper(); err != nil {
					t.Fatal(err)
				}
			}
			shell := func(script string) []string {
				out, err := exec.Command("sh", "-ec", `cd "$0"; `+script, dir).Output()
				check(err)
				return strings.Fields(string(out))
			}
			digest := func(name string) string {
				info, err := os.Lstat(dir + "/" + name)
				check(err)
				d, err := Digest(os.DirFS(dir), name, info)
				check(err)
				return d
			}
			shell("mkdir -p v/d s/files/d; echo old | tee v/a v/d/b; echo new | tee s/files/a s/files/d/b")
			from, to := digest("v/a"), digest("s/files/a")
			list, err := json.Marshal([]Change{{"a", from, to, false, false}, {"d/b", from, to, c.force, false}})
			check(errors.Join(err, os.WriteFile(dir+"/s/"+ListFile, list, 0o600)))
			shell("cd v; " + c.container)
			staged, stagedErr := os.OpenRoot(dir + "/s")
			volume, err := os.OpenRoot(dir + "/v")
			check(errors.Join(stagedErr, err))
			defer staged.Close()
			defer volume.Close()
			edits, err := Read(staged, volume)
			check(err)
			got, err := edits.Apply(t.Context(), time.Now())
			if err != nil {
				got = []string{"error"}
			}
			got = append(got, shell("find [vw] -type f | LC_ALL=C sort | xargs cat")...)
			if strings.Join(got, " ") != c.want {
				t.Errorf("got %q (%v), want %q", got, err, c.want)
			}
		})
	}
}

func TestLocalJournalConflictsWithDatabaseInVolume(t *testing.T) {
	volume, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer volume.Close()
	if err := volume.WriteFile("db", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	edits := Edits{volume: volume, Changes: []Change{{Path: "db-wal"}, {Path: "new"}, {Path: "new-wal"}}}
	if got, err := edits.Conflicts(t.Context()); err != nil || strings.Join(got, " ") != "db-wal" {
		t.Errorf("got %q and %v, want db-wal", got, err)
	}
}

func TestDeleteRemovesOnlyUnchangedFiles(t *testing.T) {
	for container, want := range map[string]string{
		"true":             "",
		"rm b":             "",
		"echo data >b":     "a b",
		"echo data >b-wal": "a b b-wal",
		"rm b; mkdir b":    "a b",
	} {
		dir := t.TempDir()
		shell := func(script string) string {
			out, err := exec.Command("sh", "-ec", `cd "$0"; `+script, dir).Output()
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(strings.Fields(string(out)), " ")
		}
		shell("echo old | tee a b")
		volume, err := os.OpenRoot(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer volume.Close()
		info, err := volume.Lstat("a")
		if err != nil {
			t.Fatal(err)
		}
		from, err := Digest(volume.FS(), "a", info)
		if err != nil {
			t.Fatal(err)
		}
		shell(container)

		changes := []Change{{Path: "a", From: from, Delete: true}, {Path: "b", From: from, Delete: true, Force: true}}
		conflicts, err := (&Edits{volume: volume, Changes: changes}).Apply(t.Context(), time.Now())
		if got := shell("ls"); err != nil || got != want || (conflicts == nil) != (want == "") {
			t.Errorf("%s: %q remain (conflicts %q, error %v), want %q", container, got, conflicts, err, want)
		}
	}
}
