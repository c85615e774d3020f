package compose

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/placement"
)

func TestHostGatewayWarnsIfSeveralNodesMatch(t *testing.T) {
	for rest, want := range map[string]int{
		"": 1,

		"    deploy: {placement: {constraints: [node.hostname == n1]}}": 0,
		"    deploy: {mode: global}":                                    0,
		"  server: {image: a, network_mode: host}":                      0,
	} {
		file := filepath.Join(t.TempDir(), "compose.yaml")
		text := "name: p\nservices:\n  a:\n    image: a\n    extra_hosts: ['host:host-gateway']\n" + rest
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetErr(io.Discard)
		in, err := (&projectFiles{files: []string{file}}).load(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		project, err := translate.Translate(in)
		if err != nil {
			t.Fatal(err)
		}

		u := &update{cmd: c, units: project.Units, targets: []target{
			{properties: &placement.Node{Host: "n1"}}, {properties: &placement.Node{Host: "n2"}},
		}}
		u.warnOfAmbiguousHostGateway()
		if len(u.warned) != want {
			t.Errorf("%q: got the warnings %q, want %d", rest, u.warned, want)
		}
	}
}
