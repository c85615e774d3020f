package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/extension/nodearch"
)

const (
	offerPC = "offer pc" + deviceOffer
	offerPi = "offer pi" + deviceOffer + " muster.arch=arm64"
)

// architectureWorld has the amd64 node pc and the arm64 node pi. Each image is named after its architecture.
func architectureWorld(t *testing.T) moveWorld {
	w := moveWorld{newWorld(t)}
	w.setAgents([]string{"pc", "pi"})
	w.members[1].Info.Attributes = nodearch.Attributes("arm64")
	w.cluster.ImagePlatforms = func(image string) placement.ImagePlatforms {
		return placement.ImagePlatforms{Platforms: []string{"linux/" + image}, RunsOn: []string{image}}
	}
	return w
}

func runImage(image, fields string) string {
	return `run :: {"id":"/w",` + fields + `"container":{"type":"DOCKER","docker":{"image":"` + image + `"}}}`
}

func TestServiceStartsOnlyWhereItsImageRuns(t *testing.T) {
	for _, c := range [][4]string{ // image, fields, offer, result
		{"arm64", "", offerPC, "image arm64 is for linux/arm64, but the node is amd64"},
		{"arm64", "", offerPi, "launch w#1"},
		{"amd64", "", offerPi, "but the node is arm64"},
		{"arm64", "", offerPC + " muster.arch=unknown", "launch w#1"},
		{"amd64", `"initSteps":[{"name":"i","image":"arm64","cmd":"true"}],`, offerPC, "image arm64 is for"},
		{"amd64", `"constraints":[["muster.arch","IS","amd64"]],`, offerPC, "launch w#1"},
		{"amd64", `"constraints":[["muster.arch","UNLIKE","amd64"]],`, offerPC, "muster.arch amd64: it is not"},
	} {
		if got := architectureWorld(t).steps(runImage(c[0], c[1]), c[2], "show"); !strings.Contains(got, c[3]) {
			t.Errorf("%q: got\n%s", c, got)
		}
	}
}

func TestGlobalServiceWaitsForPlatformsAndSkipsOtherArchitectures(t *testing.T) {
	w := architectureWorld(t)
	resolved := w.cluster.ImagePlatforms
	w.cluster.ImagePlatforms = func(string) placement.ImagePlatforms { return placement.ImagePlatforms{Pending: true} }
	if got := w.steps(runImage("arm64", `"mode":"global",`), offerPC, offerPi); strings.Contains(got, "launch") {
		t.Fatalf("an instance started before the platforms were known:\n%s", got)
	}

	w.cluster.ImagePlatforms = resolved
	w.s.ImagePlatformsChanged()
	w.s.Tick(w.now)
	w.steps(offerPC, offerPi, "is w#1 RUNNING")
	const want = "one instance on 1 matching node; image arm64 is for linux/arm64, but the node is amd64: pc"
	if got := w.s.services["/w"].globalStatus(w.now).Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUpdateLeavesANodeOnlyIfAnotherRunsTheImage(t *testing.T) {
	const stopFirst = `"upgradeStrategy":{"minimumHealthCapacity":0,"maximumOverCapacity":0},`
	for image, stops := range map[string]bool{"arm64": true, "riscv64": false} {
		w := architectureWorld(t)
		w.steps(runImage("amd64", stopFirst), offerPC, "is w#1 RUNNING")
		if got := w.steps(runImage(image, stopFirst), "wait 1m"); strings.Contains(got, "kill") != stops {
			t.Errorf("update to %s: want the old instance stopped: %t, got\n%s", image, stops, got)
		}
	}
}
