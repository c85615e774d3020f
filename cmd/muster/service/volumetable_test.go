package service

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/frameworks/services/marathon"
)

func TestVolumeTableNamesAGroupVolumeByItsPath(t *testing.T) {
	list := []marathon.VolumeSet{{ServiceID: "/shop/@files", GroupVolume: "/shop/files"}}
	c, got := &cobra.Command{}, &strings.Builder{}
	c.SetOut(got)
	output.AddFlag(c)
	if err := output.Show(c, list, func(out *output.Printer) { printVolumes(out, list) }); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(got.String(), "/shop/files") {
		t.Errorf("got %q", got)
	}
}
