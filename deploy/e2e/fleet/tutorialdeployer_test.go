//go:build release

package fleet

import (
	"slices"
	"strings"
	"testing"
)

// The laptop logs in with the last token that was printed, which is then the deployer's.
func TestTutorialAsDeployerWithQuota(t *testing.T) {
	steps := tutorialSteps(t)
	login := slices.IndexFunc(steps, func(s tutorialStep) bool { return strings.Contains(s.command, "muster login") })
	steps[login].output = []string{"Logged in as ann (deployer… Commands now use context 192.0.2.11."}
	runTutorial(t, slices.Insert(steps, login,
		tutorialStep{host: "host1", command: "muster group set /shop --cpus 2 --mem 2048"},
		tutorialStep{host: "host1", command: "muster user add ann --role deployer --group /shop"},
	))
}
