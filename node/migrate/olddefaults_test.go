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
