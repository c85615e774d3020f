package image

import (
	"strings"
	"testing"

	"muster/isolate/image/format"
	"muster/offers/mesos"
)

func TestArgumentsCanReplaceTheImagesCommand(t *testing.T) {
	for _, c := range []struct{ entrypoint, cmd, replace, want string }{
		{"", "bash -l", "true", "sleep 9"},
		{"", "bash -l", "false", "bash sleep 9"},
		{"", "", "true", "sleep 9"},
		{"tini", "bash", "true", "tini sleep 9"},
	} {
		task := &mesos.CommandInfo{Shell: new(false), Arguments: []string{"sleep", "9"}, Environment: &mesos.Environment{
			Variables: []*mesos.Environment_Variable{{Name: new(format.ReplaceCmdVariable), Value: &c.replace}},
		}}
		got, err := Run{Entrypoint: strings.Fields(c.entrypoint), Cmd: strings.Fields(c.cmd)}.command(task, false)
		if err != nil || strings.Join(got.GetArguments(), " ") != c.want {
			t.Errorf("%+v: got %q, %v", c, got.GetArguments(), err)
		}
	}
}
