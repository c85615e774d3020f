package settings

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/node/config"
)

var update = flag.Bool("update", false, "write deploy/docs/settings.md")

// TestTheHandbookHasAllSettings keeps the page in step with what the daemon takes.
func TestTheHandbookHasAllSettings(t *testing.T) {
	const page = "../../../deploy/docs/settings.md"
	var b strings.Builder
	b.WriteString(`# Settings

In ` + "`/etc/muster/muster.yaml`" + `, or the file that ` + "`--config`" + ` names; then variables such as ` + "`MUSTER_MESH_PORT`" + `; then flags such as
` + "`--mesh-port`" + `. The latter win. An unknown key is an error.

Text settings keep exactly what you type, so a zone called 1.10 or a node called 007 needs no quotes in YAML.

Durations are written ` + "`300s`, `5m` or `14d`" + `, sizes ` + "`64MB`" + `; Mesos's ` + "`5mins`" + ` is one, too. Lists may be lists of YAML, and Mesos's JSON may stand there
as it is, or as ` + "`file:///etc/muster/acls.json`" + `. ` + "`~`" + ` is the home directory of whoever starts muster.

    api: 0.0.0.0:5050
    secrets: /etc/muster/secrets
    zone: west-1
`)
	section := ""
	for _, s := range config.Settings() {
		if s.Section != section {
			section = s.Section
			fmt.Fprintf(&b, "\n## %s\n\n| setting | what it says |\n|---|---|\n", section)
		}
		fmt.Fprintf(&b, "| `%s` | %s |\n", s.Key, strings.ReplaceAll(s.Help(), "|", `\|`))
	}
	if *update {
		if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(text) != b.String() {
		t.Errorf("%s is not what the daemon takes: go test ./cmd/muster/settings -run Handbook -update", page)
	}
}
