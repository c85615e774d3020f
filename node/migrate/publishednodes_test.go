package migrate

import (
	"strings"
	"testing"
)

func TestOldPublishedPortsStayOpenOnAllNodes(t *testing.T) {
	const app = `"app":{"id":"/web","publish":[{"port":80},{"nodes":"instances","port":81}]}}`
	for record, want := range map[string]string{
		`{` + app:                     `[{"nodes":"all","port":80},{"nodes":"instances","port":81}]`,
		`{"safeDefaults":true,` + app: `[{"port":80},{"nodes":"instances","port":81}]`,
	} {
		s := stateWith(t, put("services", "service/web", []byte(record)))
		migrateState(t, s)
		if got := string(s.Entry("services", "service/web")); !strings.Contains(got, want) {
			t.Errorf("%s became %s, want the ports %s", record, got, want)
		}
	}
}
