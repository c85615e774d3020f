package main

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"

	"muster/deploy/release"
)

//go:embed differences.txt
var differences string

// inRunTree starts a test binary in its package's directory of the other tree. See prepare.sh.
const inRunTree = `sh -c 'cd "${PWD%/compat/sources/*}/compat/run/${PWD##*/compat/sources/}" && exec "$@"' sh`

func main() {
	pattern := flag.String("run", "", "run only the tests whose names match this regular expression")
	parallel := flag.Int("parallel", 3*runtime.NumCPU(), "number of concurrent tests in the first attempt")
	flag.Parse()
	if err := run(*pattern, *parallel); err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

func run(pattern string, parallel int) error {
	accepted, err := parseDifferences(differences)
	if err != nil {
		return err
	}
	if out, err := exec.Command("deploy/release/compat/prepare.sh", release.Last).CombinedOutput(); err != nil {
		return fmt.Errorf("prepare the tests of %s: %w: %s", release.Last, err, out)
	}
	return suite{goTest: goTest, accepted: accepted, out: os.Stdout}.check(pattern, parallel)
}

// goTest runs one package at a time, because each checks the whole machine for leaked resources.
func goTest(args ...string) (report, error) {
	cmd := exec.Command("go", "test", "-trimpath", "-vet=off", "-count=1", "-timeout=35m", "-p=1", "-json",
		"-exec", inRunTree)
	cmd.Args, cmd.Dir, cmd.Stderr = append(cmd.Args, args...), "bin/compat/sources", os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return report{}, err
	}
	if err := cmd.Start(); err != nil {
		return report{}, err
	}
	r, err := readReport(events, os.Stdout)
	if err != nil {
		return r, errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	if err := cmd.Wait(); err != nil && len(r.failedPackages) == 0 {
		return r, fmt.Errorf("go test: %w", err)
	}
	return r, nil
}
