package main

import (
	"os"
	"strings"
	"testing"
)

func TestInvalidOptionsAreRejected(t *testing.T) {
	for args, want := range map[string]string{
		"-nodes 0": "-nodes: 0", "-nodes 64001": "-nodes: 64001", "-per-process 0": "-per-process: 0",
		"-phases idle,nap": `"nap"`, "-idle 0s": "-idle: 0s", "-log-level loud": `"loud"`,
		"-muster /no/such/file": "make build", "2000": `"2000"`, "-site-size 0": "-site-size: 0",
		"-services 0": "-services: 0", "-volumes 11": "-volumes: 11", "-worker-cores -1": "-worker-cores: -1",
		"-volumes 5 -replicated 6": "-replicated: 6", "-small 0": "-small: 0",
	} {
		if _, err := parseOptions(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parseOptions(%s) returned %v, want an error containing %s", args, err, want)
		}
	}
}

func TestMemoryAboveLimitIsAnError(t *testing.T) {
	for limit, fails := range map[float64]bool{1: true, 1e12: false} {
		if err := checkMemory([]int{os.Getpid()}, limit); (err != nil) != fails {
			t.Errorf("checkMemory with a limit of %g bytes returned %v", limit, err)
		}
	}
}
