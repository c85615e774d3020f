package main

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var allSteps = regexp.MustCompile("")

// newRunner returns a runner in an empty directory. The sources change when a step creates the file "edited".
func newRunner(t *testing.T, out io.Writer) runner {
	t.Chdir(t.TempDir())
	return runner{dir: "results", out: out, version: func() (string, error) {
		if _, err := os.Stat("edited"); err == nil {
			return "second", nil
		}
		return "first", nil
	}}
}

func TestOnlyCompleteStepsPass(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0")
	for _, c := range []struct {
		step
		want status
	}{
		{step{"cgo", `test -z "$CGO_ENABLED"`, nil}, passed},
		{step{"good", "true", nil}, passed},
		{step{"bad", "false; true", nil}, failed},
		{step{"no-vm", "exit 3", nil}, notRun},
		{step{"no-tool", "true", []requirement{{"a tool", "false"}}}, notRun},
		{step{"skips", "echo '  --- SKIP: TestX (0.00s)'", nil}, incomplete},
		{step{"empty", "echo 'ok x [no tests to run]'", nil}, incomplete},
		{step{"vm", "echo 'VM: ok bpf: 3 passed, 1 skipped, 9 s'", nil}, incomplete},
		{step{"unselected", "true", nil}, notRun},
	} {
		var out strings.Builder
		err := newRunner(t, &out).run(t.Context(), []step{c.step}, regexp.MustCompile("^[^u]"))
		row := regexp.MustCompile(c.name + " +" + string(c.want))
		if !row.MatchString(out.String()) || (err == nil) != (c.want == passed) {
			t.Errorf("%s: got %v and %s, want %s", c.name, err, &out, c.want)
		}
	}
}

func TestRunResumesUntilTheSourcesChange(t *testing.T) {
	r := newRunner(t, io.Discard)
	steps := []step{{"a", "printf a >>ran", nil}, {"b", "printf b >>ran; grep bb ran", nil}}
	expect := func(ctx context.Context, steps []step, wantRan string, want error) {
		t.Helper()
		got := r.run(ctx, steps, allSteps)
		if ran, err := os.ReadFile("ran"); string(ran) != wantRan || !errors.Is(got, want) {
			t.Fatalf("ran %q (%v) with the result %v, want %q and %v", ran, err, got, wantRan, want)
		}
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	expect(t.Context(), steps, "ab", errNotPassed)
	expect(interrupted, steps, "ab", errNotPassed)
	expect(t.Context(), steps, "abb", nil)
	expect(t.Context(), []step{{"edit", "touch edited", nil}}, "abb", errChanged)
	expect(t.Context(), steps, "abbab", nil)
}

func TestTableShowsInconclusiveBenchmarks(t *testing.T) {
	var out strings.Builder
	steps := []step{{"bench", "echo; echo inconclusive: run/cli", nil}}
	err := newRunner(t, &out).run(t.Context(), steps, regexp.MustCompile(""))
	if err != nil || !strings.Contains(out.String(), "inconclusive: run/cli") {
		t.Errorf("got %v and %s", err, &out)
	}
}

func TestInconclusiveStepIsRepeatedOnlyIfSelected(t *testing.T) {
	r, steps := newRunner(t, io.Discard), []step{{"bench", "mkdir once; echo inconclusive: run/cli", nil}}
	for _, only := range []string{"", "", "bench"} {
		if err := r.run(t.Context(), steps, regexp.MustCompile(only)); (err != nil) != (only != "") {
			t.Errorf("with ONLY=%s: got %v", only, err)
		}
	}
}

func TestTaggedTestsBecomeSteps(t *testing.T) {
	steps, err := taggedSteps(fstest.MapFS{
		"a/long_test.go":  {Data: []byte("//go:build linux && release\nfunc TestLong(t *testing.T) {}")},
		"a/short_test.go": {Data: []byte("//go:build !release\nfunc TestShort(t *testing.T) {}")},
		"b/plain_test.go": {Data: []byte("func TestPlain(t *testing.T) {}")},
	})
	if err != nil || len(steps) != 1 || !strings.HasSuffix(steps[0].command, "-tags release -run '^(TestLong)$' ./a") {
		t.Errorf("got %v, %v, want one step for TestLong", steps, err)
	}
}

func TestStepsMatchTheTargetsThatCILeavesOut(t *testing.T) {
	makefile, err := os.ReadFile("../../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	var targets []string
	for _, match := range regexp.MustCompile(`(?m)^((?:test-|faults-|simulate|bench)\S*):`).FindAllSubmatch(makefile, -1) {
		targets = append(targets, string(match[1]))
	}
	covered := []string{"test-long"} // by CI
	for _, s := range slices.Concat(fixedSteps, benchSteps()) {
		target, _, _ := strings.Cut(s.name, "/")
		covered = append(covered, target)
	}
	slices.Sort(targets)
	slices.Sort(covered)
	if targets, covered = slices.Compact(targets), slices.Compact(covered); !slices.Equal(targets, covered) {
		t.Errorf("the Makefile has %v, but the steps cover %v", targets, covered)
	}
}

func TestBenchStepsHaveSeparateResults(t *testing.T) {
	commands := map[string]string{}
	for _, s := range benchSteps() {
		commands[strings.ReplaceAll(s.name, "/", "-")] = s.command
	}
	if len(commands) != len(benchSteps()) || commands["bench-swarm"] != "make bench AGAINST=last BENCH='swarm/*'" {
		t.Errorf("got %v, want one file name and one pattern for each step", commands)
	}
}
