package compose

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/merge"
)

func TestFailingDockerDoesNotSilentlyGiveEmptyVolumes(t *testing.T) {
	for docker, fails := range map[string]bool{"exit 1": false, `[ "$1" = volume ] && echo shop_pg`: true} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		for tool, script := range map[string]string{"docker": docker, "podman": ""} {
			if err := os.WriteFile(dir+"/"+tool, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		u := &update{cmd: &cobra.Command{}, storage: &storage.State{}}
		u.input.Project = &types.Project{Name: "shop"}
		u.cmd.SetContext(t.Context())
		u.cmd.SetErr(io.Discard)
		u.isInDocker(storage.Source{Kind: storage.Named, Name: "shop_pg"})
		if _, err := u.planImports(); (err != nil) != fails || u.dockerErr == nil {
			t.Errorf("%s: got the error %v and the warning %v", docker, err, u.dockerErr)
		}
	}
}

func TestLocalEditsWaitForOneOffContainers(t *testing.T) {
	run := decodeApp(t, `{"id":"/p/a-run-1","instances":1,"labels":{"`+oneOffLabel+`":"run-1"},"tasks":[]}`)
	v := &storage.Volume{Location: storage.Location{Path: "compose/bind.src"}}
	u := &update{current: (&deployed{services: []*marathon.App{run}}).separateOneOffs(), storage: &storage.State{}}
	u.storage.Users = map[string]storage.User{"/p/a": {Mounts: map[string]storage.Location{"/src": v.Location}}}
	err := u.checkEdits(&localEdits{volume: v, changes: []merge.Change{{Path: "f"}}})
	if err == nil || !strings.Contains(err.Error(), "one-off container") {
		t.Errorf("got %v", err)
	}
}
