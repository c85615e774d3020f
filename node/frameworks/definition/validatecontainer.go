package definition

import (
	"path"
	"reflect"
	"slices"
	"strings"
)

const maxVolumes = 100 // per app or pod

func (a *App) validateContainer(v *violations) {
	c := a.Container
	if c == nil {
		return
	}
	if c.Type == DockerContainer || c.Docker != nil {
		v.required("/container/docker/image", a.Image())
	}
	linux, err := c.Linux()
	if err != nil {
		v.add("/container/linuxInfo", "%v", err)
	}
	if c.Type == DockerContainer {
		const useMesos = "is not supported for DOCKER containers: use the type MESOS"
		usesGPUs := c.Docker != nil &&
			slices.ContainsFunc(c.Docker.Parameters, func(p Parameter) bool { return p.Key == "gpus" })
		if a.GPUs > 0 && !usesGPUs { // as in Marathon
			v.add("/gpus", useMesos+", or add the parameter gpus=all")
		}
		if linux != nil {
			v.add("/container/linuxInfo", useMesos)
		}
		if c.Docker != nil && c.Docker.PullConfig != nil {
			v.add("/container/docker/pullConfig", useMesos)
		}
	}
	v.linuxInfo("/container/linuxInfo", linux)
	if d := c.Docker; d != nil {
		if d.PullConfig != nil {
			a.validateSecretName("/container/docker/pullConfig/secret", d.PullConfig.Secret, v)
		}
		if c.Type == MesosContainer && len(d.Parameters) > 0 {
			v.add("/container/docker/parameters", "is not supported for MESOS containers: use the type DOCKER")
		}
		for i, p := range d.Parameters {
			v.dockerParameter(item("/container/docker/parameters", i), p)
		}
	}
	a.validateVolumes(v)
}

// dockerParameter applies the master's validation to a Docker parameter. The agent decides later whether it supports
// the parameter.
func (v *violations) dockerParameter(field string, p Parameter) {
	if v.required(field+"/key", p.Key); p.Key == "name" {
		v.add(field+"/key", `"name" is not allowed: the agent names containers`)
	}
	v.noNUL(field+"/value", p.Value)
}

// linuxInfo validates a container's LinuxInfo with the rules of Marathon's state/LinuxInfo.scala.
func (v *violations) linuxInfo(field string, l *LinuxInfo) {
	if l == nil {
		return
	}
	if s := l.Seccomp; s != nil {
		v.exactlyOne(field+"/seccomp", `profileName and "unconfined": true`, s.ProfileName != "", s.Unconfined)
	}
	if ipc := l.IPC; ipc != nil {
		v.required(field+"/ipcInfo/mode", ipc.Mode)
		v.between(field+"/ipcInfo/shmSize", float64(ipc.ShmSize), 0, maxAmount)
		if ipc.Mode == "SHARE_PARENT" && ipc.ShmSize != 0 {
			v.add(field+"/ipcInfo/shmSize", "requires the mode PRIVATE")
		}
	}
}

func (a *App) validateVolumes(v *violations) {
	if !v.atMost("/container/volumes", len(a.Container.Volumes), maxVolumes) {
		return
	}
	targets, volumeIDs, externalNames := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for i, volume := range a.Container.Volumes {
		field := item("/container/volumes", i)
		v.mountPath(field+"/containerPath", volume.ContainerPath, targets)
		if v.managedVolume(field, volume); volume.GroupVolume != "" {
			continue
		}
		v.exactlyOne(field, "hostPath, secret, config, persistent and external", volume.HostPath != "",
			volume.Secret != "", volume.Config != "", volume.Persistent != nil, volume.External != nil)
		switch {
		case volume.Persistent != nil:
			v.persistent(field+"/persistent", volume.Persistent)
			v.unique(field+"/containerPath", strings.ReplaceAll(volume.ContainerPath, "/", "_"), volumeIDs)
			if strings.ContainsFunc(volume.ContainerPath, func(r rune) bool { return r == '\\' || r < ' ' || r == 0x7f }) {
				v.add(field+"/containerPath", "is part of the volume's ID, which cannot have backslashes or control characters")
			}
			if path.IsAbs(volume.ContainerPath) && a.Image() == "" {
				v.add(field+"/containerPath", "got %s, but without an image, a persistent volume needs a relative path "+
					"such as \"data\"", quote(volume.ContainerPath))
			}
			if volume.Mode == "RO" {
				v.add(field+"/mode", "must be RW for a persistent volume")
			}
		case volume.External != nil:
			v.external(field+"/external", volume, externalNames)
		case volume.Secret != "":
			a.validateSecretName(field+"/secret", volume.Secret, v)
		case volume.Config != "":
			a.validateConfigName(field+"/config", volume.Config, v)
		case volume.HostPath != "":
			v.filePath(field+"/hostPath", volume.HostPath)
		}
	}
}

// managedVolume validates the fields groupVolume and initialize.
func (v *violations) managedVolume(field string, volume Volume) {
	if name := volume.GroupVolume; name != "" {
		if v.filePath(field+"/groupVolume", name); !isCleanLocal(name) {
			v.add(field+"/groupVolume", "got %s, expected a name or a path below it, such as uploads/images", quote(name))
		}
		only := Volume{
			ContainerPath: volume.ContainerPath, Mode: volume.Mode, GroupVolume: name, Initialize: volume.Initialize,
		}
		if !reflect.DeepEqual(volume, only) {
			v.add(field, "groupVolume can be combined only with containerPath, mode and initialize")
		}
	}
	inSandbox := volume.HostPath != "." && isCleanLocal(volume.HostPath)
	if volume.Initialize != "" && (!path.IsAbs(volume.ContainerPath) || volume.GroupVolume == "" && !inSandbox) {
		v.add(field+"/initialize", "requires an absolute containerPath, and groupVolume or a relative hostPath")
	}
}

// isCleanLocal reports whether p is "." or a clean path below it.
func isCleanLocal(p string) bool { return p == "." || p != "" && path.Clean("/"+p) == "/"+p }

// mountPath validates a volume's mount point. An absolute path must be below the container's root, and a relative path
// must be below the sandbox. The set seen holds the container's other mount points.
func (v *violations) mountPath(field, target string, seen map[string]bool) {
	v.unique(field, path.Clean(target), seen)
	if !path.IsAbs(target) {
		v.relativePath(field, target)
	} else if v.filePath(field, target); path.Clean(target) == "/" {
		v.add(field, "must not be the root directory")
	}
}

// relativePath validates a path that is relative to the sandbox.
func (v *violations) relativePath(field, value string) {
	v.filePath(field, value)
	clean := path.Clean(value)
	if value != "" && (path.IsAbs(clean) || clean == "." || clean == ".." || strings.HasPrefix(clean, "../")) {
		v.add(field, "got %s, expected a relative path inside the sandbox", quote(value))
	}
}

// external validates an external volume and rejects unsupported drivers. Nodes support only tmpfs and Docker's local
// driver, which keeps a volume on the node that created it.
func (v *violations) external(field string, volume Volume, names map[string]bool) {
	x, err := volume.AsExternal()
	// Check the provider before err, because the options of CSI volumes fail to decode.
	if x.Provider == csiProvider {
		v.csiVolume(field, volume, names)
		return
	}
	if x.Provider != "dvdi" {
		v.add(field+"/provider", "%s is not supported: use csi, or dvdi with the driver local or tmpfs", quote(x.Provider))
		return
	}
	if err != nil {
		v.add(field, "%v", err)
		return
	}
	v.required(field+"/name", x.Name)
	v.unique(field+"/name", x.Name, names)
	switch driver, options := x.Driver(); {
	case driver != "local" && driver != "tmpfs":
		v.add(field+"/options/dvdi~1driver", "%s is not supported: use local, tmpfs or a persistent volume", quote(driver))
	case driver == "local" && len(options) > 0 && options["type"] != "tmpfs":
		v.add(field+"/options", "the driver local supports options only with type=tmpfs")
	}
}

func (v *violations) persistent(field string, p *Persistent) {
	v.between(field+"/size", p.Size, minAmount, maxAmount)
	if p.MaxSize != 0 {
		v.between(field+"/maxSize", p.MaxSize, p.Size, maxAmount)
		if p.Type != "mount" {
			v.add(field+"/maxSize", "requires the type mount")
		}
	}
	if p.ProfileName != "" {
		v.add(field+"/profileName", "is not supported: there are no storage profiles")
	}
	if len(p.Constraints) > 0 && p.Type != "path" && p.Type != "mount" {
		v.add(field+"/constraints", "requires the type path or mount")
	}
	if !v.atMost(field+"/constraints", len(p.Constraints), maxConstraints) {
		return
	}
	for i, c := range p.Constraints {
		if len(c) == 3 && c[0] == "path" && (c[1] == "LIKE" || c[1] == "UNLIKE") {
			v.constraint(item(field+"/constraints", i), c)
		} else {
			v.add(item(field+"/constraints", i), `expected ["path", "LIKE" or "UNLIKE", regular expression]`)
		}
	}
}
