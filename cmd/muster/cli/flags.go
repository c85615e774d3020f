package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// AddWaitFlag adds --wait, which Waits reads.
func AddWaitFlag(c *cobra.Command, byDefault bool) *cobra.Command {
	c.Flags().BoolP("wait", "w", byDefault, "wait for the result; --wait=false returns immediately")
	return c
}

// Waits reports whether a command waits for its result. One without the flag --wait always does.
func Waits(c *cobra.Command) bool {
	f := c.Flags().Lookup("wait")
	return f == nil || f.Value.String() == "true"
}

// RequireWait rejects --wait=false together with any of the given flags.
func RequireWait(c *cobra.Command, flags ...string) {
	validate := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		for _, name := range flags {
			if c.Flags().Changed(name) && !Waits(c) {
				return fmt.Errorf("--%s must wait for the result: omit --wait=false", name)
			}
		}
		return validate(c, args)
	}
}

// AddDryRunFlag adds --dry-run, which IsDryRun reads.
func AddDryRunFlag(c *cobra.Command) {
	c.Flags().Bool("dry-run", false, "show what would change, and change nothing")
}

// IsDryRun reports whether --dry-run is set.
func IsDryRun(c *cobra.Command) bool { return flagValue(c, "dry-run") == "true" }

// RejectWithDryRun rejects --dry-run together with any of the given flags, whose effect the dry run would not show.
func RejectWithDryRun(c *cobra.Command, flags ...string) {
	validate := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		for _, name := range flags {
			if c.Flags().Changed(name) && IsDryRun(c) {
				return fmt.Errorf("--dry-run cannot show the effect of --%s: omit one of them", name)
			}
		}
		return validate(c, args)
	}
}

// RequireDryRun rejects a flag unless --dry-run is set.
func RequireDryRun(c *cobra.Command, flag string) {
	validate := c.Args
	c.Args = func(c *cobra.Command, args []string) error {
		if c.Flags().Changed(flag) && !IsDryRun(c) {
			return fmt.Errorf("--%s needs --dry-run", flag)
		}
		return validate(c, args)
	}
}

// AddYesFlag adds --yes, which IsConfirmed and Confirm read.
func AddYesFlag(c *cobra.Command) { c.Flags().Bool("yes", false, "confirm the change in advance") }

// IsConfirmed reports whether --yes is set.
func IsConfirmed(c *cobra.Command) bool { return flagValue(c, "yes") == "true" }
