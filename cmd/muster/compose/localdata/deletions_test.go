package localdata

import (
	"os/exec"
	"strings"
	"testing"
)

func TestOnlyDeliberateDeletionsAreCopied(t *testing.T) {
	for _, c := range []struct{ name, script, want string }{
		{"one key", "rm v/keys/bob", "keys/bob"},
		{"one key and an edit", "rm v/keys/bob; echo new >v/conf", "keys/bob"},
		{"emptied directory", "rm v/db/*", ""},
		{"most of a directory", "rm v/db/1 v/db/2", ""},
		{"removed directory", "rm -r v/db", ""},
		{"one key and a database", "rm v/keys/bob v/db/*", ""},
		{"database created again", "rm v/db/*; echo new | tee v/db/1 v/db/2", ""},
		{"new clone at the same path", "rm v/db/1; cp -r v w; rm -r v; mv w v", ""},
		{"copy at another path", "rm v/db/1; cp -a v w; rm -r v; ln -s w v", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			scanAfter := func(script string) (*Tree, Index) {
				if out, err := exec.Command("sh", "-ec", `cd "$0"; `+script, dir).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
				tree, err := Scan(dir + "/v")
				if err != nil {
					t.Fatal(err)
				}
				index, err := tree.Index()
				if err != nil {
					t.Fatal(err)
				}
				return tree, index
			}
			first, before := scanAfter(`mkdir -p v/keys v/db; cd v
				echo x | tee conf keys/alice keys/bob db/1 db/2 db/3 db/.a db/.b db/.c
				find . -type f | xargs touch -t 202001010000`)
			tree, index := scanAfter(c.script)
			_, missing := index.Advance(before)

			var got []string
			for _, change := range tree.Deletions(before, missing, first.Checkout()) {
				got = append(got, change.Path)
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("deletes %q, want %q", got, c.want)
			}
			if changes := tree.Deletions(before, missing, ""); changes != nil {
				t.Errorf("deletes %v although the last checkout is unknown", changes)
			}
		})
	}
}
