package compose

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services/marathon"
)

func TestRestartDoesNotMoveUnreachableContainer(t *testing.T) {
	a := &marathon.App{
		App:   &definition.App{ID: "/p/web", Instances: 1},
		Tasks: &[]marathon.Task{{Host: "shop", State: "TASK_UNREACHABLE", KeepsFiles: true}},
	}
	d := &deployed{services: []*marathon.App{a}}
	if err := checkRestartsInPlace(d); err == nil || !strings.Contains(err.Error(), "/p/web has a container on shop") {
		t.Errorf("got %v", err)
	}
	a.Running = 1
	if err := checkRestartsInPlace(d); err != nil {
		t.Errorf("got %v after the container was replaced", err)
	}
}

func TestStartWarnsOnlyIfStoppedContainerMoves(t *testing.T) {
	on := func(agent string) *marathon.App {
		return &marathon.App{
			App:     &definition.App{Instances: 1, Labels: map[string]string{}},
			Running: 1, Tasks: &[]marathon.Task{{SlaveID: agent, KeepsFiles: true}},
		}
	}
	for agent, moved := range map[string]bool{"a": false, "b": true} {
		c, out := &cobra.Command{}, &strings.Builder{}
		c.SetErr(out)
		warnIfMoved(c, &marathon.App{App: projects.Suspended(on("a").App, on("a").FileAgents())}, on(agent))
		if strings.Contains(out.String(), "has lost its files") != moved {
			t.Errorf("got %q after a start on %s", out, agent)
		}
	}
}
