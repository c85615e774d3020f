package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

func main() {
	flags, packages := split(os.Args[1:])
	crashed, err := test(flags, packages)
	for _, p := range crashed {
		fmt.Printf("\nThe race detector crashed in %s although no test failed; retrying.\n", p)
	}
	if len(crashed) > 0 {
		_, again := test(flags, crashed)
		if err == nil {
			err = again
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "racetest:", err)
		os.Exit(1)
	}
}

func split(args []string) (flags, packages []string) {
	for i, a := range args {
		if !strings.HasPrefix(a, "-") {
			return args[:i], args[i:]
		}
	}
	return args, nil
}

// test runs the tests and returns the packages in which the race detector crashed. All other failures are returned as
// an error.
func test(flags, packages []string) (crashed []string, err error) {
	c := exec.Command("go", append(append([]string{"test", "-race"}, flags...), packages...)...)
	c.Env = append(os.Environ(), "CGO_ENABLED=1") // required by the race detector
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := c.Start(); err != nil {
		return nil, err
	}
	crashed, failed, err := parseOutput(io.TeeReader(out, os.Stdout))
	if err != nil {
		return nil, err
	}
	err = c.Wait()
	if err != nil && failed == 0 && len(crashed) > 0 {
		err = nil
	}
	return crashed, err
}

var (
	// verdict matches the last line of a package's test output. go test prints each package's output as one block.
	verdict = regexp.MustCompile(`^(ok|FAIL|\?|---) *\t(\S+)`)
	// detector matches crashes of the race detector itself: ThreadSanitizer errors and signals outside Go code. It does
	// not match a nil dereference in a test, which is an ordinary panic.
	detector  = regexp.MustCompile(`ThreadSanitizer: (CHECK failed|failed to)|^SIGSEGV: segmentation violation`)
	testFault = regexp.MustCompile(`^\s*--- FAIL|^panic: |WARNING: DATA RACE|\[build failed\]`)
)

// parseOutput parses the output of go test. It returns the packages that failed only because the race detector crashed, and
// the number of other failed packages.
func parseOutput(output io.Reader) (crashed []string, failed int, err error) {
	lines := bufio.NewReader(output)
	crash, fault := false, false
	for {
		line, err := lines.ReadString('\n')
		crash = crash || detector.MatchString(line)
		fault = fault || testFault.MatchString(line)
		if v := verdict.FindStringSubmatch(line); v != nil {
			switch {
			case v[1] != "FAIL":
			case crash && !fault:
				crashed = append(crashed, v[2])
			default:
				failed++
			}
			crash, fault = false, false
		}
		if err == io.EOF {
			return crashed, failed, nil
		}
		if err != nil {
			return crashed, failed, err
		}
	}
}
