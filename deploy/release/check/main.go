package main

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"muster/deploy/release"
)

// stepLists has the steps of each make target.
var stepLists = map[string]func(sources fs.FS) ([]step, error){"release-check": releaseSteps, "soak": soakSteps}

func main() {
	only := flag.String("only", "", "run the steps whose names match this regular expression, even if they have passed")
	fresh := flag.Bool("fresh", false, "delete all earlier results first")
	flag.Parse()
	if err := run(flag.Arg(0), *only, *fresh); err != nil {
		fmt.Fprintln(os.Stderr, "check:", err)
		os.Exit(1)
	}
}

func run(list, only string, fresh bool) error {
	if stepLists[list] == nil {
		return fmt.Errorf("got the argument %q, want release-check or soak", list)
	}
	selected, err := regexp.Compile(only)
	if err != nil {
		return fmt.Errorf("--only: %w", err)
	}
	steps, err := stepLists[list](os.DirFS("."))
	if err != nil {
		return err
	}
	r := runner{dir: filepath.Join("bin", list, "after-"+release.Last), commit: currentCommit, out: os.Stdout}
	if fresh {
		if err := os.RemoveAll(r.dir); err != nil {
			return err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return r.run(ctx, steps, selected)
}

// currentCommit returns the commit as in `muster version`, with the suffix -dirty if there are uncommitted changes.
func currentCommit() (string, error) {
	out, err := exec.Command("git", "describe", "--always", "--dirty", "--exclude", "*").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("identify the commit: %w: %s", err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
