package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
)

func main() {
	load := flag.Int("load", 0, "number of busy loops")
	flag.Parse()
	runtime.GOMAXPROCS(*load + 1)
	for range *load {
		go spin()
	}
	if !runPhases(os.Stdout, splitPhases(flag.Args())) {
		os.Exit(1)
	}
}

func spin() {
	for n := 0; ; n++ {
	}
}

// splitPhases splits the arguments at each "--".
func splitPhases(args []string) (phases [][]string) {
	for len(args) > 0 {
		end := slices.Index(args, "--")
		if end < 0 {
			return append(phases, args)
		}
		phases, args = append(phases, args[:end]), args[end+1:]
	}
	return phases
}

// runPhases runs all commands, and reports whether they have succeeded. Otherwise the output ends with the failures.
func runPhases(out io.Writer, phases [][]string) bool {
	var failures []string
	for _, args := range phases {
		var output strings.Builder
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Stdout = io.MultiWriter(out, &output)
		cmd.Stderr = cmd.Stdout
		if err := cmd.Run(); err != nil {
			found := findFailures(output.String())
			if len(found) == 0 {
				found = []string{fmt.Sprintf("FAIL\t%.100s [%v]", strings.Join(args, " "), err)}
			}
			failures = append(failures, found...)
		}
	}
	if len(failures) > 0 {
		fmt.Fprintf(out, "\nSummary of failures:\n%s\n", strings.Join(failures, "\n"))
	}
	return len(failures) == 0
}
