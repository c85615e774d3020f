package runc_test

import (
	"testing"

	"muster/isolate"
)

func TestLocaltimeMountLeavesTheImagesZoneFilesIntact(t *testing.T) {
	copied := isolate.Volume{Files: &isolate.Files{List: []isolate.File{{Mode: 0o644, Data: []byte("node\n")}}}}
	bound := isolate.Volume{Source: layer(t, map[string]string{"zone": "node\n"}) + "/zone"}
	for name, c := range map[string]struct {
		localtime       string // in the image
		volume          isolate.Volume
		readOnly, users bool
	}{
		"link":           {localtime: "->/zoneinfo/UTC", volume: copied},
		"host path":      {localtime: "->../zoneinfo/UTC", volume: bound},
		"read-only root": {localtime: "->/zoneinfo/UTC", volume: copied, readOnly: true},
		"user namespace": {localtime: "->/zoneinfo/UTC", volume: copied, users: true},
		"dangling link":  {localtime: "->/zoneinfo/missing", volume: copied},
		"regular file":   {localtime: "image\n", volume: copied},
		"no file":        {volume: copied},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.cfg.Users = c.users
			b.Driver = b.open()
			files := map[string]string{"zoneinfo/UTC": "UTC\n"}
			if c.localtime != "" {
				files["etc/localtime"] = c.localtime
			}
			c.volume.Target = "/etc/localtime"
			c.volume.ReadOnly = true

			spec := b.pid1Shell("cat /etc/localtime /zoneinfo/*")
			spec.BuiltIn = true
			spec.Root.ReadOnly = c.readOnly
			spec.Root.Layers = append(spec.Root.Layers, layer(t, files))
			spec.Volumes = append(spec.Volumes, c.volume)
			b.expectOutput(spec, "node\nUTC\n")
		})
	}
}
