package compose

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services/marathon"
)

func TestStartWarnsOnlyIfStoppedContainerMoves(t *testing.T) {
	on := func(agent string) *marathon.App {
		return &marathon.App{
			App:     &app.App{Instances: 1, Labels: map[string]string{}},
			Running: 1, Tasks: &[]marathon.Task{{SlaveID: agent, KeepsFiles: true}},
		}
	}
	for agent, moved := range map[string]bool{"a": false, "b": true} {
		c, out := &cobra.Command{}, &strings.Builder{}
		c.SetErr(out)
		warnIfMoved(c, &marathon.App{App: suspended(on("a"))}, on(agent))
		if strings.Contains(out.String(), "has lost its files") != moved {
			t.Errorf("got %q after a start on %s", out, agent)
		}
	}
}
