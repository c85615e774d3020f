package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// benchmark identifies a Go benchmark whose result is reported in the table.
type benchmark struct {
	dir, name string
	unit      string  // unit of the metric to read, as the benchmark prints it
	scale     float64 // factor from that unit to the row's unit [1]
	time      string  // -benchtime [1s]
	count     int
	oneCore   bool
	tags      string
	timeout   time.Duration // [rowTimeout]

	handlesInterrupt bool // it cleans up on SIGINT
}

func (b benchmark) measure(ctx context.Context, m *machine) (outcome, error) {
	out, err := b.run(ctx)
	if err != nil {
		return outcome{}, err
	}
	samples, err := b.parseResults(out)
	return outcome{samples: samples}, err
}

// run returns the output of `go test -bench`.
func (b benchmark) run(ctx context.Context) (string, error) {
	var patterns []string
	for part := range strings.SplitSeq(b.name, "/") {
		patterns = append(patterns, "^"+regexp.QuoteMeta(part)+"$")
	}
	// Most benchmarks have to finish after an interrupt, because they clean up only when they complete.
	whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(b.timeout, rowTimeout))
	defer cancel()
	cmd := exec.CommandContext(whole, "go", "test", "-run", "^$", "-bench", strings.Join(patterns, "/"), "-benchtime", cmp.Or(b.time, "1s"),
		"-count", strconv.Itoa(b.count), "-tags", b.tags, "-timeout", "0", b.dir)
	cmd.Env = os.Environ()
	if b.oneCore {
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1") // also slows the build, which is not measured
	}
	// A separate process group shields go test and its child from Ctrl-C.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		return "", err
	}
	if b.handlesInterrupt {
		// Kill fails only if the benchmark has already exited.
		defer context.AfterFunc(ctx, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) })()
	}
	err := cmd.Wait()
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w:\n%s", b.name, err, strings.TrimSpace(out.String()))
	}
	return out.String(), nil
}

// parseResults parses the output of `go test -bench`.
func (b benchmark) parseResults(text string) ([]float64, error) {
	named := regexp.MustCompile("^" + regexp.QuoteMeta(b.name) + `(-\d+)?$`) // the suffix is GOMAXPROCS, omitted if 1
	var out []float64
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 4 || !named.MatchString(f[0]) {
			continue
		}
		for i := 2; i+1 < len(f); i += 2 {
			if f[i+1] != b.unit {
				continue
			}
			v, err := strconv.ParseFloat(f[i], 64)
			if err != nil {
				return nil, fmt.Errorf("%s: %w in %q", b.name, err, line)
			}
			out = append(out, v*cmp.Or(b.scale, 1))
		}
	}
	if len(out) > 0 {
		return out, nil
	}
	if strings.Contains(text, "--- SKIP") {
		return nil, cannot("%s", reason(text))
	}
	return nil, fmt.Errorf("%s printed no %s:\n%s", b.name, b.unit, strings.TrimSpace(text))
}

// reason extracts from a Go benchmark's output the reason why it was skipped.
func reason(text string) string {
	_, after, _ := strings.Cut(text, "--- SKIP")
	lines := strings.Split(after, "\n")
	if len(lines) < 2 {
		return "its benchmark is skipped"
	}
	return strings.TrimSpace(lines[1])
}
