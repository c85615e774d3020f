package translate

import (
	"strings"
	"testing"
)

func TestEmptySelectionsInExtensionAreRejected(t *testing.T) {
	for fields, want := range map[string]string{
		`upgradeStrategy: {rollout: {waves: [{labels: , manual: true}]}}`:              "add a label",
		`upgradeStrategy: {rollout: {window: {start: "02:00", end: "03:00", days: }}}`: "add a day",
		`nodeLabels: , env: {SHOP: "$${node.labels.shop}"}`:                            "uses the label",
	} {
		file := "services: {web: {image: app, deploy: {mode: global}, x-muster: {" + fields + "}}}"
		got := translateWith(t, file, func(*Input) {})
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", fields, got, want)
		}
	}
}
