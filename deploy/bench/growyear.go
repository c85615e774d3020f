package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

// growYearRows returns the rows that compare month 12 of a simulated year with month 3. They share one run.
func growYearRows() (rows []row) {
	var output []byte
	var runErr error
	for _, kind := range []string{"state", "memory", "traffic", "work"} {
		measure := func(ctx context.Context, _ *machine) (outcome, error) {
			if output == nil && runErr == nil {
				output, runErr = simulateYear(ctx)
			}
			if runErr != nil {
				return outcome{}, runErr
			}
			return parseYear(output, kind)
		}
		rows = append(rows, row{name: "grow/year-" + kind, unit: "×", goal: 1.1, better: lower, worst: true, measure: measure})
	}
	return rows
}

// simulateYear runs a test, because virtual time is available only in tests.
func simulateYear(ctx context.Context) ([]byte, error) {
	out, err := exec.CommandContext(ctx, "go", "test", "-count", "1", "-v", "-timeout", "0", "-run", "^TestYearLevelsOff_Long$",
		"./deploy/bench/leadersim", "-year").CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
	}
	return out, nil
}

// yearLine matches a kind, whether the goal applies, the growth and a description.
var yearLine = regexp.MustCompile(`(?m)^growth (\S+) (true|false) (\S+) (.*)$`)

func parseYear(output []byte, kind string) (o outcome, _ error) {
	for _, match := range yearLine.FindAllStringSubmatch(string(output), -1) {
		if match[1] != kind {
			continue
		}
		growth, err := strconv.ParseFloat(match[3], 64)
		if err != nil {
			return o, err
		}
		if o.note("%s: %s", match[3], match[4]); match[2] == "true" {
			o.samples = append(o.samples, growth)
		}
	}
	if len(o.samples) == 0 {
		return o, fmt.Errorf("the simulation has printed no growth of %s: %s", kind, bytes.TrimSpace(output))
	}
	return o, nil
}
