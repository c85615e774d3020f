package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

type test struct{ Package, Test string }

// report summarizes one run of go test.
type report struct {
	listed         []test // by -list
	passed         map[test]bool
	failedPackages map[string]bool // those with a failed test
	problems       []error         // failures that belong to no test
}

var listedTest = regexp.MustCompile(`^Test\w+\n$`)

// readReport reads the events of `go test -json`, and copies the tests' output to log.
func readReport(events io.Reader, log io.Writer) (report, error) {
	r := report{passed: map[test]bool{}, failedPackages: map[string]bool{}}
	for decoder := json.NewDecoder(events); ; {
		var e struct {
			test
			Action, Output string
		}
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return r, nil
		} else if err != nil {
			return r, fmt.Errorf("read the output of go test: %w", err)
		}
		switch {
		case strings.HasSuffix(e.Output, "[no test files]\n"):
			continue
		case e.Test == "" && listedTest.MatchString(e.Output):
			r.listed = append(r.listed, test{e.Package, strings.TrimSpace(e.Output)})
			continue
		case strings.HasPrefix(e.Output, "left behind:"):
			r.problems = append(r.problems, errors.New(strings.TrimSpace(e.Output)))
		case e.Action == "pass":
			r.passed[e.test] = true
		case e.Action == "fail" && e.Test != "":
			r.failedPackages[e.Package] = true
		case e.Action == "fail" && !r.failedPackages[e.Package]:
			r.problems = append(r.problems, fmt.Errorf("%s failed outside its tests", e.Package))
		}
		fmt.Fprint(log, e.Output)
	}
}
