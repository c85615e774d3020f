package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

type status string

const (
	passed     status = "passed"
	failed     status = "FAILED"
	incomplete status = "INCOMPLETE" // the step was interrupted, or skipped tests
	notRun     status = "NOT RUN"
)

// exitUnavailable is the exit status with which a script reports that it cannot run on this machine.
const exitUnavailable = 3

var (
	errNotPassed = errors.New("not all steps have passed: run the command again to repeat the others")
	errChanged   = errors.New("the sources changed during the run: run the command again")

	skippedTests = regexp.MustCompile(`--- SKIP: \S+|no tests to run|no test files|VM: .* [1-9]\d* skipped`)
	noisyRows    = regexp.MustCompile(`(?m)^inconclusive: .*`) // printed by deploy/bench/regress
)

type result struct {
	Status   status
	Duration time.Duration
	Detail   string
}

// runner runs steps one at a time.
type runner struct {
	dir     string                 // has a directory of logs and results for each version
	version func() (string, error) // identifies the sources
	out     io.Writer
}

// run runs the selected steps that have not passed yet, and prints the results of all steps.
func (r runner) run(ctx context.Context, steps []step, selected *regexp.Regexp) (verdict error) {
	version, err := r.version()
	if err != nil {
		return err
	}
	dir := filepath.Join(r.dir, version)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var rows strings.Builder
	for _, s := range steps {
		base := filepath.Join(dir, strings.ReplaceAll(s.name, "/", "-"))
		res, err := loadResult(base + ".json")
		if err != nil {
			return err
		}
		repeat := res.Detail != "" && selected.String() != "" // it had inconclusive rows, and was selected explicitly
		if (res.Status != passed || repeat) && selected.MatchString(s.name) && ctx.Err() == nil {
			fmt.Fprintf(r.out, "running %s (log: %s.log)\n", s.name, base)
			started := time.Now()
			res = s.run(ctx, base+".log")
			res.Duration = time.Since(started).Round(time.Second)
			if now, err := r.version(); now != version {
				return cmp.Or(err, errChanged)
			}
			if err := res.save(base + ".json"); err != nil {
				return err
			}
		}
		if res.Status != passed {
			verdict = errNotPassed
		}
		fmt.Fprintf(&rows, "%s\t%s\t%v\t%s\n", s.name, res.Status, res.Duration, res.Detail)
	}
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nSTEP\tRESULT\tTIME\tDETAIL\n%s\nThe logs are in %s.\n", &rows, dir)
	return errors.Join(verdict, table.Flush())
}

func (s step) run(ctx context.Context, logFile string) result {
	for _, need := range s.needs {
		if exec.Command("sh", "-c", need.command).Run() != nil {
			return result{Status: notRun, Detail: "needs " + need.name}
		}
	}
	log, err := os.Create(logFile)
	if err != nil {
		return result{Status: notRun, Detail: err.Error()}
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, "sh", "-ec", s.command)
	cmd.Stdout, cmd.Stderr = log, log
	// go test reports skipped tests only with -v. The empty variables would narrow a step or hide its failure.
	cmd.Env = append(os.Environ(), "GOFLAGS=-v "+os.Getenv("GOFLAGS"),
		"MAKEFLAGS=", "RUN=", "FOCUS=", "CONFORMANCE=", "SIMULATE=", "FAULTS=", "VM_TESTS=",
		"CGO_ENABLED=") // make disables cgo for this program, but some steps need it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	runErr := cmd.Run()
	output, err := os.ReadFile(logFile)
	switch skipped := skippedTests.FindAll(output, -1); {
	case ctx.Err() != nil:
		return result{Status: incomplete, Detail: "interrupted"}
	case cmd.ProcessState.ExitCode() == exitUnavailable:
		return result{Status: notRun, Detail: "unavailable on this machine: see the log"}
	case runErr != nil || err != nil:
		return result{Status: failed, Detail: cmp.Or(runErr, err).Error()}
	case len(skipped) > 0:
		return result{Status: incomplete, Detail: fmt.Sprintf("%s (1 of %d such lines)", skipped[0], len(skipped))}
	}
	return result{Status: passed, Detail: string(noisyRows.Find(output))}
}

func loadResult(file string) (res result, err error) {
	text, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return result{Status: notRun}, nil
	case err == nil && json.Unmarshal(text, &res) != nil:
		return result{Status: incomplete, Detail: "the stored result is damaged"}, nil
	}
	return res, err
}

func (res result) save(file string) error {
	text, err := json.Marshal(res)
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
