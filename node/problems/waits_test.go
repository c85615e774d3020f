package problems

import (
	"strings"
	"testing"
)

func TestWaitingRunIsAProblemOnlyWithoutProgress(t *testing.T) {
	s := parse(t, `'jobs': [{'id': 'advancing', 'wait': {'run': 'r'}}, {'id': 'stuck', 'wait': {'run': 'r'}},
		{'id': 'revocable', 'wait': {'run': 'r', 'revocable': true}}]`)
	var tracker Tracker
	if got := brief(tracker.Update(s)); got != "" {
		t.Errorf("at first: %s", got)
	}

	s.Time = s.Time.Add(stallTimeout)
	s.Jobs[0].Wait.Progress = "1"
	found := tracker.Update(s)
	if brief(found) != "job_waiting:stuck job_waiting:revocable" || found[1].Severity != Info {
		t.Errorf("later: %+v", found)
	}
}

func TestMissingIngressIsShownOnceToEachReader(t *testing.T) {
	s := parse(t, `'nodes': [{'peer': 'a'}], 'services': [{'id': '/shop/web', 'unserved': 'shop.example.org'}]`)
	for group, want := range map[string]Kind{"": NoIngressNode, "/shop": ServiceNotExposed} {
		shown := Filter{Group: group}.Select(s, Find(s)).Groups
		if len(shown) != 1 || shown[0].Kind != want {
			t.Errorf("group %q sees %+v, want %s", group, shown, want)
		}
	}
	if got := brief(Filter{Group: "/bank"}.Select(s, Find(s)).Problems); got != "" {
		t.Errorf("another group sees %s", got)
	}
}

func TestCertificateProblemIsShownToItsGroup(t *testing.T) {
	s := parse(t, `'nodes': [{'peer': 'a'}], 'services': [{'id': '/shop/web', 'exposedHosts': {'shop.test': ''}}],
		'reports': {'a': {'time': NOW, 'network': {'certificates': {'shop.test': 'x'}, 'faults': [{'check': 'ingress'}]}}}`)
	for group, want := range map[string]Kind{"": IngressDegraded, "/shop": ServiceCertificate} {
		shown := Filter{Group: group}.Select(s, Find(s)).Groups
		if len(shown) != 1 || shown[0].Kind != want {
			t.Errorf("group %q sees %+v, want %s", group, shown, want)
		}
	}
	if got := brief(Filter{Group: "/bank"}.Select(s, Find(s)).Problems); got != "" {
		t.Errorf("another group sees %s", got)
	}
}

func TestSkippedRunsNameTheUnreachableNode(t *testing.T) {
	s := parse(t, `'jobs': [{'id': 'a', 'skippedRuns': {'since': PAST, 'blocker': 'r', 'node': 'shop1'}}]`)
	found := new(Tracker).Update(s)
	if len(found) != 1 || !strings.Contains(found[0].Remedy, "`muster node gone shop1`") {
		t.Errorf("got %+v", found)
	}
}
