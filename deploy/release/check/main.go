package main

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
)

func main() {
	only := flag.String("only", "", "run only the steps whose names match this regular expression")
	flag.Parse()
	if err := run(*only); err != nil {
		fmt.Fprintln(os.Stderr, "release-check:", err)
		os.Exit(1)
	}
}

func run(only string) error {
	selected, err := regexp.Compile(only)
	if err != nil {
		return fmt.Errorf("--only: %w", err)
	}
	tagged, err := taggedSteps(os.DirFS("."))
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	r := runner{dir: "bin/release-check", version: sourceVersion, out: os.Stdout}
	return r.run(ctx, slices.Concat(tagged, fixedSteps, benchSteps()), selected)
}

// sourceVersion returns a digest of the sources, including uncommitted changes and untracked files.
func sourceVersion() (string, error) {
	out, err := exec.Command("sh", "-ec", `git rev-parse 'HEAD^{tree}'; git diff --binary HEAD
		git ls-files -z --others --exclude-standard | xargs -0r sha256sum --`).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("identify the sources: %w: %.500s", err, out)
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(out)), nil
}
