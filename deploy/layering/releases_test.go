package layering

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"muster/offers/registry/gate"
)

var (
	sinceTag = regexp.MustCompile("`[^`\n]*since:\"(\\d[^\"]*)\"")
	// releaseName does not match a part of an IP address, or the version of a module.
	releaseName = regexp.MustCompile(`(?:^|[^\w.])(0\.[1-9]\d*\.0)(?:$|[^\w.]|\.\s)`)
	// cniVersionLine names versions of the CNI specification.
	cniVersionLine = regexp.MustCompile(`.*"cniVersion".*`)
)

// gateMechanism lists the code that asks whether the upgrade is finished for every release, not for one feature.
var gateMechanism = []string{
	"consensus", "offers/registry", "node/migrate", "node/feature", "node/fleet/upgrade", "node/fleet/rollout",
	"node/memberaccess.go", "node/frameworks/placement", "node/frameworks/builtin/policy.go",
	"node/frameworks/services/marathon/info.go",
}

// Code for the previous release names that release. When gate.Current is raised, this test therefore lists what to
// delete.
func TestNoCodeRemainsForEarlierReleases(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || s.generated || below(s.dir, "deploy") || below(s.dir, "node/migrate") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(root, s.file))
		if err != nil {
			t.Fatal(err)
		}
		for _, complaint := range findEarlierReleases(s.file, string(content)) {
			t.Errorf("%s: %s", s.file, complaint)
		}
	}
}

func findEarlierReleases(file, text string) (complaints []string) {
	for _, match := range sinceTag.FindAllStringSubmatch(text, -1) {
		if err := gate.ValidateTag(match[1]); err != nil {
			complaints = append(complaints, err.Error())
		}
	}
	for _, match := range releaseName.FindAllStringSubmatch(cniVersionLine.ReplaceAllString(text, ""), -1) {
		if semver.Compare("v"+match[1], "v"+gate.PreviousRelease) < 0 {
			complaints = append(complaints, "it names release "+match[1]+": delete that code, or move it to node/migrate")
		}
	}
	isMechanism := slices.ContainsFunc(gateMechanism, func(path string) bool { return below(file, path) })
	if !isMechanism && strings.Contains(text, ".UpgradeFinished()") && !strings.Contains(text, gate.PreviousRelease) {
		complaints = append(complaints, "it waits for the upgrade, but does not say what "+gate.PreviousRelease+" lacks")
	}
	return complaints
}

func TestEarlierReleasesAreFound(t *testing.T) {
	for text, want := range map[string]int{
		"Field int `json:\"field\" since:\"7\"`":                      1,
		"// Nodes of 0.6.0 lack this, as do those of 0.2.0.\n":        2,
		"if term.UpgradeFinished() {":                                 1,
		"if term.UpgradeFinished() { // " + gate.PreviousRelease + "": 0,
		"10.0.1.0/24, 0.1.0.0 and v0.4.0":                             0,
	} {
		if got := findEarlierReleases("node/example.go", text); len(got) != want {
			t.Errorf("%q: got %q, want %d complaints", text, got, want)
		}
	}
}
