package compose

import (
	"strings"
	"testing"

	"muster/cmd/muster/compose/translate"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/extension/composelabel"
)

func TestNetworkLabelsUpdateAJobWithoutRunningIt(t *testing.T) {
	labels := map[string]any{}
	unit := &translate.Unit{Definition: map[string]any{"labels": labels}}
	before, err := stampJob(unit, nil)
	if err != nil || undigestedLabelsDiffer(unit, nil) {
		t.Fatalf("a job without networks needs an update, or: %v", err)
	}
	labels[composelabel.Networks] = "back"
	labels[composelabel.DockerRestrictions] = "true"
	if after, err := stampJob(unit, nil); err != nil || after != before || !undigestedLabelsDiffer(unit, nil) {
		t.Errorf("got the digest %s, the labels %v and %v; want %s and the networks", after, labels, err, before)
	}
}

func TestNamesThatASharedNetworkDoesNotResolveAreReported(t *testing.T) {
	service := func(project, name, network string, tenant bool) diagnose.Service {
		return diagnose.Service{Name: netmap.ServiceName("/" + project + "/" + name), Compose: &netmap.Compose{
			Group: "/" + project, Project: project, Service: name, Networks: []string{network}, Tenant: tenant,
		}}
	}
	own := service("shop/app", "web", "shop/backend", true)
	got := describeUnsharedNames(own.Compose, []diagnose.Service{
		own, {Name: "plain.muster"}, service("shop/blog", "web", "shop/other", true),
		service("shop/data", "db", "shop/backend", true), service("shop/data", "cache", "shop/backend", true),
		service("infra", "proxy", "shop/backend", false),
	})
	if len(got) != 1 || !strings.Contains(got[0], "db.data.shop.muster for db") {
		t.Errorf("got %q, want one warning about shop/data", got)
	}
}
