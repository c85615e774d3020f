package main

import (
	"slices"
	"testing"
)

func TestCompareLayoutsPairsTheRunsOfEachRound(t *testing.T) {
	const output = `
BenchmarkSharing/busy-2   1  9 ns/op  10 shared-a-s  40 shared-b-s  60 static-a-s  40 static-b-s
BenchmarkSharing/other-2  1  9 ns/op  99 shared-a-s  99 shared-b-s  99 static-a-s  99 static-b-s
BenchmarkSharing/busy-2   1  9 ns/op  20 shared-a-s  60 shared-b-s  10 static-a-s  10 static-b-s
`
	for better, want := range map[string][]float64{higher: {2, 0.25}, lower: {0.5, 4}} {
		got, err := compareLayouts(output, "BenchmarkSharing/busy", better, []string{"a-s", "b-s"})
		if err != nil || !slices.Equal(got.samples, want) {
			t.Errorf("%s is better: got %v, %v, want %v", better, got.samples, err, want)
		}
	}
}
