//go:build !linux

package service

import (
	"errors"

	"github.com/spf13/cobra"
)

func setUpExport(c *cobra.Command) {
	c.RunE = func(*cobra.Command, []string) error {
		return errors.New("this command needs Linux: run it on the volume's machine, or use `muster volume backup`")
	}
}
