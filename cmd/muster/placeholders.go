package main

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/snapshots"
)

// linuxOnlyCommands lists the commands that nodeCommands returns on Linux.
const linuxOnlyCommands = "daemon dev doctor init join migrate purge recover replay simulate snapshot"

// linuxOnlyPlaceholders returns commands that explain why they are not available on this system.
func linuxOnlyPlaceholders() (out []*cobra.Command) {
	for name := range strings.FieldsSeq(linuxOnlyCommands) {
		advice := "run it on a node"
		if name == "doctor" {
			advice = "use `muster status` or `muster node doctor NODE`"
		}
		out = append(out, &cobra.Command{
			Use: name, Short: "Needs Linux", DisableFlagParsing: true,
			RunE: func(c *cobra.Command, _ []string) error {
				return fmt.Errorf("`%s` needs Linux, and this is %s: %s", c.CommandPath(), runtime.GOOS, advice)
			},
		})
		if name == "snapshot" {
			c := out[len(out)-1]
			c.Short = "Schedule snapshots; saving and restoring them needs Linux"
			c.DisableFlagParsing, c.FParseErrWhitelist.UnknownFlags = false, true // --new-key works on every system
			c.AddCommand(snapshots.Commands()...)
		}
	}
	return out
}
