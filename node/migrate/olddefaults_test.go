package migrate

import (
	"fmt"
	"strings"
	"testing"

	"muster/offers/registry"
)

const internalService = `{"id": "/pay/db", "labels": {"muster.compose.internal": "true"}}`

func TestOldDefaultsArePinnedOnlyInEntriesOfEarlierReleases(t *testing.T) {
	for key, record := range map[string]string{
		"service/pay/db":      `{"app": ` + internalService + `}`,
		"version/2025/pay/db": internalService,
		"deployment/1":        `{"previous": {"/pay/db": ` + internalService + `, "/pay/new": null}}`,
		"past/2025":           `{"previous": {"/pay/db": ` + internalService + `}}`,
	} {
		for mark, wantPin := range map[string]bool{"": true, `"safeDefaults": true,`: false} {
			s := stateWith(t, put("services", key, fmt.Appendf(nil, "{%s%s", mark, record[1:])))
			applyAll(t, s, registry.EntryOps(writer, pinOldDefaults(s))...)
			if again := pinOldDefaults(s); len(again) > 0 {
				t.Errorf("%s: a second migration changes %v", key, again)
			}
			got := string(s.Entry("services", key))
			if strings.Contains(got, `"allowAll":true`) != wantPin || !strings.Contains(got, `"safeDefaults"`) {
				t.Errorf("%s with the mark %q: got %s", key, mark, got)
			}
		}
	}
}

// A leader of 0.7.0 drops the mark and allowAll from each entry that it rewrites.
func TestPreviousLeaderDoesNotOpenAServiceThatWasDeployedClosed(t *testing.T) {
	const pinned, closed = `{"safeDefaults": true, "allowAll": true,`, `{"safeDefaults": true,`
	for latest, wantPin := range map[string]bool{pinned: true, closed: false} {
		s := stateWith(t, put("services", "service/pay/db", []byte(`{"app": `+internalService+`}`)),
			put("services", "version/2024/pay/db", []byte(pinned+internalService[1:])),
			put("services", "version/2025/pay/db", []byte(latest+internalService[1:])),
			put("services", "version/2026/pay/db", []byte(internalService)))
		migrateState(t, s)
		if got := string(s.Entry("services", "service/pay/db")); strings.Contains(got, `"allowAll":true`) != wantPin {
			t.Errorf("after %s: got %s", latest, got)
		}
	}
}

func TestComposeUnitsKeepTheReachThatTheyMayRelyOn(t *testing.T) {
	const labels = `"labels": {"muster.compose.project": "pay"`
	for _, c := range []struct {
		other, more string
		want        bool
	}{
		{"service/db", "", true},
		{"service/blog/db", "", false},
		{"service/blog/db", `, "muster.compose.internal": "true"`, true},
	} {
		s := stateWith(t, put("services", c.other, []byte(`{"app": {}}`)),
			put("services", "service/pay/web", []byte(`{"app": {`+labels+c.more+`}}}`)),
			put("jobs", "job/pay.report", []byte(`{"job": {`+labels+c.more+`}}}`)))
		migrateState(t, s)
		for _, got := range [][]byte{s.Entry("services", "service/pay/web"), s.Entry("jobs", "job/pay.report")} {
			if strings.Contains(string(got), `"muster.compose.reach":"cluster"`) != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	}
}

func TestOnlyUnrestrictedInternalServicesStayOpen(t *testing.T) {
	for _, app := range []string{
		`{"labels": {"muster.compose.networks": "shop_back"}}`,
		`{"labels": {"muster.compose.internal": "true"}, "allowFrom": ["/pay"]}`,
	} {
		if got := pinOpenInternalNetworks(nil)([]byte(app)); got != nil {
			t.Errorf("%s became %s", app, got)
		}
	}
}

func TestMarkOfAJobCoversItsVersions(t *testing.T) {
	const job = `"job": {"labels": {"muster.compose.project": "pay", "muster.compose.internal": "true"}}}`
	for mark, wantPin := range map[string]bool{"": true, `"safeDefaults": true,`: false} {
		s := stateWith(t, put("jobs", "job/pay.report", []byte("{"+mark+job)),
			put("jobs", "version/pay.report/1", []byte("{"+job)))
		applyAll(t, s, registry.EntryOps(writer, pinOldJobDefaults(s))...)
		for _, key := range []string{"job/pay.report", "version/pay.report/1"} {
			if got := string(s.Entry("jobs", key)); strings.Contains(got, "muster.compose.reach") != wantPin {
				t.Errorf("%s with the mark %q: got %s", key, mark, got)
			}
		}
	}
}
