package main

import (
	"bytes"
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
	"slices"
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

// cleanupTimeout is how long the processes of a step may outlive its shell.
const cleanupTimeout = time.Minute

var (
	errNotPassed = errors.New("not all steps have passed: run the command again to repeat the others")

	skippedTests = regexp.MustCompile(`--- SKIP: \S+|no tests to run|no test files|VM: .* [1-9]\d* skipped`)
	remarks      = regexp.MustCompile(`(?m)^(inconclusive|second attempt): .*`) // of bench/regress and release/compat
)

type result struct {
	Status   status
	Duration time.Duration
	Commit   string // when the step started
	Detail   string
}

// runner runs steps one at a time.
type runner struct {
	dir    string // has each step's log and result
	commit func() (string, error)
	out    io.Writer
}

// run runs the selected steps, or those that have not passed if the pattern is empty. It prints the results of all steps.
func (r runner) run(ctx context.Context, steps []step, selected *regexp.Regexp) (verdict error) {
	if !slices.ContainsFunc(steps, func(s step) bool { return selected.MatchString(s.name) }) {
		return fmt.Errorf("no step matches %q", selected)
	}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	var rows strings.Builder
	var total time.Duration
	for _, s := range steps {
		res, err := loadResult(r.file(s, ".json"))
		if err != nil {
			return err
		}
		if (res.Status != passed || selected.String() != "") && selected.MatchString(s.name) && ctx.Err() == nil {
			if res, err = r.runAndRecord(ctx, s); err != nil {
				return err
			}
		}
		if res.Status != passed {
			verdict = errNotPassed
		}
		total += res.Duration
		fmt.Fprintf(&rows, "%s\t%s\t%v\t%s\t%s\n", s.name, res.Status, res.Duration, res.Commit, res.Detail)
	}
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nSTEP\tRESULT\tTIME\tCOMMIT\tDETAIL\n%stotal\t\t%v\n", &rows, total)
	fmt.Fprintf(table, "\nThe logs are in %s. ONLY=REGEXP repeats some steps, and FRESH=1 discards all results.\n", r.dir)
	return errors.Join(verdict, table.Flush())
}

func (r runner) file(s step, extension string) string {
	return filepath.Join(r.dir, strings.ReplaceAll(s.name, "/", "-")+extension)
}

func (r runner) runAndRecord(ctx context.Context, s step) (result, error) {
	commit, err := r.commit()
	if err != nil {
		return result{}, err
	}
	fmt.Fprintf(r.out, "running %s (log: %s)\n", s.name, r.file(s, ".log"))
	started := time.Now()
	res := s.run(ctx, r.file(s, ".log"))
	res.Commit, res.Duration = commit, time.Since(started).Round(time.Second)
	fmt.Fprintf(r.out, "  %s after %v %s\n", res.Status, res.Duration, res.Detail)
	return res, res.save(r.file(s, ".json"))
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
	ctx, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-ec", s.command)
	cmd.Stdout = io.MultiWriter(log, &output)
	cmd.Stderr, cmd.WaitDelay = cmd.Stdout, cleanupTimeout
	// go test reports skipped tests only with -v. The empty variables would narrow a step or hide its failure.
	cmd.Env = append(os.Environ(), "GOFLAGS=-v "+os.Getenv("GOFLAGS"),
		"MAKEFLAGS=", "RUN=", "FOCUS=", "CONFORMANCE=", "SIMULATE=", "FAULTS=", "STANDBY=", "VM_TESTS=", "COMPOSE_CASES=",
		"CGO_ENABLED=") // make disables cgo for this program, but some steps need it
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	err = cmd.Run()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group is usually empty by now
	}
	switch skipped := skippedTests.FindAll(output.Bytes(), -1); {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return result{Status: failed, Detail: fmt.Sprint("exceeded its time limit of ", s.limit)}
	case ctx.Err() != nil:
		return result{Status: incomplete, Detail: "interrupted"}
	case cmd.ProcessState.ExitCode() == exitUnavailable:
		return result{Status: notRun, Detail: "unavailable on this machine: see the log"}
	case err != nil:
		return result{Status: failed, Detail: err.Error()}
	case len(skipped) > 0:
		return result{Status: incomplete, Detail: fmt.Sprintf("%s (1 of %d such lines)", skipped[0], len(skipped))}
	}
	return result{Status: passed, Detail: string(remarks.Find(output.Bytes()))}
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
