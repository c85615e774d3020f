package lazyinit

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"
)

func TestSchemaValidatesAfterRun(t *testing.T) {
	Run()
	if err := schema.Validate(map[string]any{"services": 1}); err == nil || err.Error() != "services must be a mapping" {
		t.Errorf("got %v, want a type error", err)
	}
}

// Any other importer could use a library before it is initialized.
func TestOnlyTheLoaderImportsPostponedLibraries(t *testing.T) {
	const composeGo, ours = "github.com/compose-spec/compose-go/v2/", "muster/cmd/muster/compose"
	importers := map[string][]string{
		"github.com/santhosh-tekuri/jsonschema/v6": {composeGo + "schema"},
		"github.com/distribution/reference":        {composeGo + "types"},

		composeGo + "schema": {composeGo + "loader"},
		composeGo + "loader": {composeGo + "cli", ours},
		composeGo + "cli":    {ours},
	}
	const format = `{{range .Imports}}{{println $.ImportPath .}}{{end}}`
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, "muster/cmd/muster").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		importer, imported, _ := strings.Cut(strings.TrimSpace(line), " ")
		if allowed, ok := importers[imported]; ok && !slices.Contains(allowed, importer) {
			t.Errorf("%s imports %s, which works only after Run", importer, imported)
		}
	}
}
