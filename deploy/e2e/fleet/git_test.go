package fleet

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"muster/deploy/e2e"
)

// applyFromGit creates objects of each kind, prunes them, and creates them again from an export.
func (f *fleet) applyFromGit() {
	source, err := filepath.Abs("testdata/desired")
	e2e.NoError(f.t, err)
	before, after := filepath.Join(f.dir, "before"), filepath.Join(f.dir, "after")
	differs := func(dir, want string) {
		f.t.Helper()
		out, err := f.try("apply", "--dry-run", dir, "--prune")
		if e, ok := errors.AsType[*exec.ExitError](err); !ok || e.ExitCode() != 2 || !strings.Contains(out, want) {
			f.t.Fatalf("got %q and %v, want %q and the exit status 2", out, err, want)
		}
	}
	f.run("export", before)
	differs(source, "+ job git.mail")
	f.run("apply", source)
	f.run("export", after)
	f.run("apply", "--dry-run", after, "--prune")
	if _, err := f.try("export", after); err == nil {
		f.t.Error("export has overwritten a directory")
	}

	f.run("apply", before, "--prune", "--allow-mass-removal")
	differs(before, "! service /git/db")
	differs(after, "+ config /git/site")
	f.run("apply", after, "--prune")
	f.run("apply", "--dry-run", source)

	shown := filepath.Join(f.dir, "shown.json")
	e2e.NoError(f.t, os.WriteFile(shown, []byte(f.run("service", "show", "/git/db", "-o", "json")), 0o600))
	f.awaitOutput("^no instances need", "service", "run", "--dry-run", shown)

	edited := "name: /git/prices\ntext: |\n  milk 1.10\n  tea 2.75\n"
	e2e.NoError(f.t, os.WriteFile(filepath.Join(after, "configs", "git.prices.yaml"), []byte(edited), 0o600))
	differs(after, "text, from line 2:\n      - tea 2.50\n      + tea 2.75\n")
	f.run("apply", after)
	f.run("apply", "--dry-run", after, "--prune")

	f.run("service", "rm", "--wipe", "/git/db")
	f.run("apply", before, "--prune", "--allow-mass-removal")
	f.run("apply", "--dry-run", before, "--prune")
}
