package service

import (
	"io"

	"github.com/spf13/cobra"

	"muster/cmd/muster/deffile"
)

// Command is shared with the job commands, whose API reports errors in the same format.
var Command = command

// Definitions reads job definitions.
func Definitions(stdin io.Reader, files []string) ([]any, error) {
	c := &cobra.Command{}
	c.SetIn(stdin)
	deffile.AddFlags(c)
	inEnv := func(path []string) bool { return len(path) == 3 && path[1] == "env" }
	defs, err := deffile.Read(c, files, deffile.Schema{ExpectsString: inEnv})
	var list []any
	for _, def := range defs {
		list = append(list, def.Fields)
	}
	return list, err
}
