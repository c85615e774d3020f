package compose

import (
	"io"
	"os"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/node/frameworks/services/marathon"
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
	web := &deployed{services: []*marathon.App{decodeApp(t,
		`{"instances":1,"labels":{"muster.compose.service":"web"},"tasks":[{"id":"x","state":"TASK_RUNNING"}]}`)}}
	for oneOffs, fails := range map[*deployed]bool{web: true, {}: false} {
		u := &update{current: &deployed{oneOffs: oneOffs}}
		if err := u.checkNoOneOffs(web); (err != nil) != fails {
			t.Errorf("with %d one-off containers: got %v", len(oneOffs.services), err)
		}
	}
}
