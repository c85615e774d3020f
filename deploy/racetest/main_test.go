package main

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyRaceDetectorCrashesAreRetried(t *testing.T) {
	const crash = "==123==FATAL: ThreadSanitizer: CHECK failed: tsan_rtl.cpp:346 \"((0)) != (0)\"\nexit status 66\n"
	for name, c := range map[string]struct {
		output  string
		crashed []string
		failed  int
	}{
		"no failure":                            {"ok  \tmuster/p2p\t1.2s\n?   \tmuster/cmd\t[no test files]\n", nil, 0},
		"the detector crashed":                  {"ok  \tmuster/p2p\t1.2s\n" + crash + "FAIL\tmuster/deploy/bench/sim\t3.4s\nok  \tmuster/node\t1s\nFAIL\n", []string{"muster/deploy/bench/sim"}, 0},
		"the detector hit a segmentation fault": {"SIGSEGV: segmentation violation\nPC=0x47 m=3 sigcode=1\nFAIL\tmuster/consensus\t3.4s\nFAIL\n", []string{"muster/consensus"}, 0},
		"a test failed":                         {"--- FAIL: TestX (0.00s)\nFAIL\nFAIL\tmuster/p2p\t1.2s\nFAIL\n", nil, 1},
		"a test failed, then a crash":           {"--- FAIL: TestX (0.00s)\n" + crash + "FAIL\tmuster/p2p\t1.2s\nFAIL\n", nil, 1},
		"a race was found":                      {"WARNING: DATA RACE\n" + crash + "FAIL\tmuster/p2p\t1.2s\nFAIL\n", nil, 1},
		"one of each":                           {crash + "FAIL\tmuster/p2p\t1.2s\npanic: boom\nFAIL\tmuster/node\t1.2s\nFAIL\n", []string{"muster/p2p"}, 1},
		"the build failed":                      {"FAIL\tmuster/p2p [build failed]\nFAIL\n", nil, 1},
	} {
		crashed, failed, err := parseOutput(strings.NewReader(c.output))
		if err != nil || !slices.Equal(crashed, c.crashed) || failed != c.failed {
			t.Errorf("%s: got crashed packages %v and %d failures (error %v), want %v and %d",
				name, crashed, failed, err, c.crashed, c.failed)
		}
	}
}
