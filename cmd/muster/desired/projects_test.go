package desired

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"muster/cmd/muster/compose/draft"
)

func TestProjectOwnsAllFilesInItsDirectory(t *testing.T) {
	dir := writeTree(t, tree{
		"README.md": "", "shop/compose.yaml": "", "shop/services/api/compose.yaml": "", "shop/configs/a.yaml": "",
		"team-a/blog/docker-compose.yml": "",
	})
	want := []draft.Source{
		{Dir: filepath.Join(dir, "shop")}, {Dir: filepath.Join(dir, "team-a", "blog"), Parent: "/team-a"},
	}
	if got, err := findProjects(dir, ""); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}

func TestMisplacedComposeFileIsRejected(t *testing.T) {
	for name, want := range map[string]string{
		"compose.yaml":               "is a Compose file",
		"services/compose.yaml":      "is a Compose file",
		"projects/compose.yaml":      "belongs to no project",
		"projects/shop/compose.yalm": "belongs to no project",
	} {
		writes, err := prune(t, tree{name: "services: {web: {image: box}}", "jobs/.gitkeep": ""})
		if !strings.Contains(fmt.Sprint(err), want) || len(writes) > 0 {
			t.Errorf("%s: got %v and the changes %q, want an error with %q", name, err, writes, want)
		}
	}
}

func TestPruneOnlyReportsProjectsWithoutDirectory(t *testing.T) {
	files := tree{"projects/.gitkeep": ""}
	if _, err := prune(t, files, "--dry-run"); err != driftError(2) {
		t.Errorf("dry run: got %v, want the projects blog and shop/prod as differences", err)
	}
	if writes, err := prune(t, files, "--allow-mass-removal"); err != nil || len(writes) > 0 {
		t.Errorf("got %v and the changes %q, want none", err, writes)
	}
}
