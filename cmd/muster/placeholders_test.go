package main

import (
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryLinuxCommandHasAPlaceholder(t *testing.T) {
	placeholders := linuxOnlyPlaceholders()
	for _, c := range nodeCommands() {
		at := slices.IndexFunc(placeholders, func(p *cobra.Command) bool { return p.Name() == c.Name() })
		if !c.Hidden && (at < 0 || !strings.Contains(placeholders[at].RunE(c, nil).Error(), "needs Linux")) {
			t.Errorf("add %q to linuxOnlyCommands", c.Name())
		}
	}
}

func TestSnapshotKeyCanBeCreatedWithoutLinux(t *testing.T) {
	placeholders := linuxOnlyPlaceholders()
	c, file := placeholders[len(placeholders)-1], filepath.Join(t.TempDir(), "key")
	mergeForms(c, c.Short, []form{{findCommand(c, []string{"key"}), "new-key"}})
	emptyRoot().AddCommand(c)
	c.Root().SetOut(io.Discard)
	c.Root().SetArgs([]string{"snapshot", "--new-key", file})
	if err := c.Root().Execute(); err != nil {
		t.Error(err)
	}
}
