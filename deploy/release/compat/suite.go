package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// suite is the last release's end-to-end tests.
type suite struct {
	goTest   func(args ...string) (report, error) // a failed test is not an error
	accepted map[string]string                    // reasons by test name
	out      io.Writer
}

func parseDifferences(text string) (map[string]string, error) {
	reasons := map[string]string{}
	for line := range strings.Lines(text) {
		switch name, reason, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case name == "" || name[0] == '#':
		case reason == "":
			return nil, fmt.Errorf("differences.txt: %s has no reason", name)
		default:
			reasons[name] = reason
		}
	}
	return reasons, nil
}

// check runs the tests that match pattern. It lists them first, so that a test that never starts counts as failed.
func (s suite) check(pattern string, parallel int) error {
	all, err := s.goTest("-list", cmp.Or(pattern, "."), "./deploy/e2e/...")
	if err != nil || len(all.listed) == 0 {
		return cmp.Or(err, fmt.Errorf("no test matches %q", pattern))
	}
	failed, err := s.run(all.listed, fmt.Sprint("-parallel=", parallel))
	for name, reason := range s.accepted {
		if slices.Contains(names(failed), name) {
			fmt.Fprintf(s.out, "accepted difference: %s: %s\n", name, reason)
		} else if pattern == "" {
			err = errors.Join(err, fmt.Errorf("%s does not fail: remove it from differences.txt", name))
		}
	}
	fmt.Fprintf(s.out, "%d of %d tests passed in the first attempt\n", len(all.listed)-len(failed), len(all.listed))
	failed = slices.DeleteFunc(failed, func(t test) bool { return s.accepted[t.Test] != "" })
	if len(failed) == 0 {
		return err
	}
	fmt.Fprintln(s.out, "second attempt:", strings.Join(names(failed), " "))
	failed, secondErr := s.run(failed)
	for _, t := range failed {
		err = errors.Join(err, fmt.Errorf("%s of the last release does not pass", t.Test))
	}
	return errors.Join(err, secondErr)
}

// run runs the tests and returns those that did not pass.
func (s suite) run(tests []test, args ...string) (failed []test, err error) {
	args = append(args, "-run", "^("+strings.Join(names(tests), "|")+")$")
	for _, t := range tests {
		if !slices.Contains(args, t.Package) {
			args = append(args, t.Package)
		}
	}
	r, err := s.goTest(args...)
	failed = slices.DeleteFunc(slices.Clone(tests), func(t test) bool { return r.passed[t] })
	return failed, errors.Join(append(r.problems, err)...)
}

func names(tests []test) (list []string) {
	for _, t := range tests {
		list = append(list, t.Test)
	}
	return list
}
