package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"muster/isolate"
	"muster/offers/mesos"
)

// timezoneFiles are the only files of the node that every container may request.
var timezoneFiles = map[string]bool{"/etc/localtime": true, "/etc/timezone": true}

// requestedTimezoneFiles returns the values of the parameter timezone-file.
func requestedTimezoneFiles(d *mesos.ContainerInfo_DockerInfo) (paths []string, err error) {
	for _, p := range d.GetParameters() {
		if p.GetKey() != "timezone-file" {
			continue
		}
		if !timezoneFiles[p.GetValue()] {
			return nil, fmt.Errorf("docker.parameters: timezone-file: got %q, expected /etc/localtime or /etc/timezone",
				p.GetValue())
		}
		paths = append(paths, p.GetValue())
	}
	return paths, nil
}

// timezoneVolumes returns copies of the requested files. A container keeps its image's file if the node has none.
func timezoneVolumes(d *mesos.ContainerInfo_DockerInfo) (volumes []isolate.Volume, err error) {
	paths, err := requestedTimezoneFiles(d)
	for _, p := range paths {
		data, err := os.ReadFile(p)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EISDIR) { // Docker creates a directory for a missing file
			continue
		} else if err != nil {
			return nil, err
		}
		files := &isolate.Files{List: []isolate.File{{Mode: 0o644, Data: data}}}
		volumes = append(volumes, isolate.Volume{Target: p, Files: files, ReadOnly: true})
	}
	return volumes, err
}
