package main

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// verdictLine ends a package's output, which go test prints as one block.
	verdictLine = regexp.MustCompile(`^(ok|FAIL|\?) *\t`)
	// causeLine matches a failed test, a crash, a test that was running at a timeout, and the seed of the tests' order.
	causeLine = regexp.MustCompile(`^ *--- FAIL: |^panic: |^fatal error: |^\t\tTest\S+ \(\w+\)$|^-test\.shuffle \d+$`)
	// duration differs between the repetitions of a test.
	duration = regexp.MustCompile(` \([\d.]+s\)$`)
	leakLine = regexp.MustCompile(`^(leakcheck: )?left behind: `)
)

// findFailures returns the lines of a phase's output that name its failures, without duplicates within a package.
func findFailures(output string) (failures []string) {
	var causes []string
	for line := range strings.SplitSeq(output, "\n") {
		switch {
		case causeLine.MatchString(line):
			same := func(c string) bool { return duration.ReplaceAllString(c, "") == duration.ReplaceAllString(line, "") }
			if !slices.ContainsFunc(causes, same) {
				causes = append(causes, line)
			}
		case verdictLine.MatchString(line):
			if strings.HasPrefix(line, "FAIL") {
				failures = append(append(failures, causes...), line)
			}
			causes = nil
		case leakLine.MatchString(line):
			failures = append(failures, line)
		}
	}
	return failures
}
