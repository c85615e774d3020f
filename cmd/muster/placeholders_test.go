package main

import (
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
