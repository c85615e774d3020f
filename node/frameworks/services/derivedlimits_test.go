package services

import (
	"fmt"
	"testing"

	"muster/node/frameworks/definition"
)

// limitedWeb returns a command that deploys /shop/web with the requests of a Compose service.
func limitedWeb(cmd string, instances int, limits string) string {
	const format = `run force :: {"id":"/shop/web","cmd":%q,"instances":%d,"cpus":0.05,"mem":64,"resourceLimits":%s}`
	return fmt.Sprintf(format, cmd, instances, limits)
}

const noLimits = `{"cpus":"unlimited","mem":"unlimited"}`

func (w quotaWorld) configOfWeb() string { return w.s.App("/shop/web").VersionInfo.LastConfigChange }

func TestContainersWithoutLimitsUseQuotaOnlyForTheirRequests(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"], w.quota["mem"] = 4, 4096
	w.expect(20, 1, limitedWeb("x", 20, noLimits))

	for _, i := range w.s.services["/shop/web"].Instances {
		if i.Cost.ByName()["mem"] != 64 {
			t.Fatalf("an instance costs %v", i.Cost.ByName())
		}
	}
}

func TestNoChangeOfTheQuotaRestartsAnUnchangedFile(t *testing.T) {
	w := newQuotaWorld(t)
	w.expect(1, 0.05, limitedWeb("x", 1, noLimits))
	config := w.configOfWeb()
	for _, change := range []func(){
		func() { w.quota["mem"] = 4096 },
		func() { w.quota["mem"] = 8192 },
		func() { clear(w.quota) },
	} {
		change()
		w.expect(1, 0.05, w.all("/shop/web", "RUNNING"), limitedWeb("x", 1, noLimits))
		if w.configOfWeb() != config {
			t.Fatalf("the service restarts under the quota %v", w.quota)
		}
	}
}

func TestDerivedLimitsStayUntilTheServiceRestartsAnyway(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["cpus"], w.quota["mem"] = 4, 4096
	w.expect(1, 0.4, limitedWeb("x", 1, `{"cpus":0.4,"mem":409}`))
	sv := w.s.services["/shop/web"]
	sv.marks[0].OwnLimits = false // as 0.7.0 has stored it
	sv.writeVersion(0)
	config := w.configOfWeb()

	w.quota["cpus"], w.quota["mem"] = 12, 8192
	w.expect(1, 0.4, w.all("/shop/web", "RUNNING"), limitedWeb("x", 1, noLimits))
	w.expect(2, 0.8, limitedWeb("x", 2, noLimits))
	w.changeLeader()
	w.expect(2, 0.8, w.all("/shop/web", "RUNNING"), limitedWeb("x", 2, noLimits))
	if w.configOfWeb() != config {
		t.Fatal("an unchanged file restarts the service")
	}

	w.playLines(limitedWeb("y", 2, noLimits))
	if limits := w.s.App("/shop/web").ResourceLimits; *limits.Mem != definition.Unlimited {
		t.Errorf("an update has kept the limit %v", *limits.Mem)
	}
}

func TestRemovingAnOwnLimitRestartsTheService(t *testing.T) {
	w := newQuotaWorld(t)
	w.quota["mem"] = 4096
	w.expect(1, 0.4, limitedWeb("x", 1, `{"cpus":0.4,"mem":409}`))
	config := w.configOfWeb()
	w.changeLeader()
	w.playLines(limitedWeb("x", 1, noLimits))
	if w.configOfWeb() == config {
		t.Error("the limits were kept")
	}
}
