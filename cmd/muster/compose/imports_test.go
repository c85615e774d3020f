package compose

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/services/marathon"
	"muster/node/volumes/merge"
)

func TestVolumeThatMayHaveDataDoesNotStartEmptyUnasked(t *testing.T) {
	for name, c := range map[string]struct {
		docker, host string
		external     []string
		want         string // in the error
	}{
		"only a client":    {docker: "exit 1", host: "unix:///nonexistent"},
		"no such volume":   {},
		"stopped engine":   {docker: "echo not running >&2; exit 1", want: "not running"},
		"denied access":    {docker: "echo permission denied >&2; exit 1", host: "unix:///nonexistent", want: "denied"},
		"partial response": {docker: `[ "$1" = volume ] && echo shop_pg`, host: "unix:///nonexistent", want: "docker ps"},
		"missing external": {external: []string{"pg"}, want: "the external volume pg"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			t.Setenv("HOME", dir)
			t.Setenv("DOCKER_HOST", c.host)
			if err := errors.Join(os.MkdirAll(dir+"/.local/share/docker", 0o700),
				os.WriteFile(dir+"/docker", []byte("#!/bin/sh\n"+c.docker), 0o755),
				os.WriteFile(dir+"/podman", []byte("#!/bin/sh\n"), 0o755)); err != nil {
				t.Fatal(err)
			}
			u := &update{cmd: &cobra.Command{}, storage: &storage.State{}}
			u.input.Project, u.project = &types.Project{Name: "shop"}, &translate.Project{MissingExternal: c.external}
			u.cmd.SetContext(t.Context())
			u.isInDocker(storage.Source{Kind: storage.Named, Name: "shop_pg"})
			if _, err := u.planImports(); (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
			u.separateVolumes = true
			if _, err := u.planImports(); err != nil {
				t.Errorf("with --separate-volumes: %v", err)
			}
		})
	}
}

func TestLocalEditsWaitForOneOffContainers(t *testing.T) {
	run := decodeApp(t, `{"id":"/p/a-run-1","instances":1,"labels":{"`+oneOffLabel+`":"run-1"},"tasks":[]}`)
	v := &storage.Volume{Path: "compose/bind.src"}
	u := &update{current: (&deployed{services: []*marathon.App{run}}).separateOneOffs(), storage: &storage.State{}}
	u.storage.Users = map[string]storage.User{"/p/a": {Mounts: map[string]storage.Location{"/src": v.Location}}}
	err := u.checkEdits(&localEdits{volume: v, changes: []merge.Change{{Path: "f"}}})
	if err == nil || !strings.Contains(err.Error(), "one-off container") {
		t.Errorf("got %v", err)
	}
}
