package testimage

import (
	"fmt"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/cmd/muster/kubernetes/nodeimage/rootfs"
)

// Conformance returns stand-ins for the images of the Kubernetes conformance suite, by repository and tag. dir is the
// output of install-conformance.sh. Kubernetes: test/utils/image/manifest.go and test/images.
func Conformance(dir string) (map[string]v1.Image, error) {
	base := rootfs.NewBase(dir)
	base.AddBusybox()
	base.AddBinaries("/bin", "bash")
	base.Symlink("/bin/sh", "bash") // BusyBox's shell would prefer its built-in nc and ip to those of an upper layer

	// One test expects BusyBox's error message from "/bin/sh". Others expect "sh" to pass on environment variables with
	// a dash in their name, which Debian's BusyBox drops.
	busybox := &rootfs.Layer{}
	busybox.Symlink("/bin/sh", "busybox")
	busybox.Symlink("/usr/local/bin/sh", "/bin/bash")

	binary := func(name, source string) *rootfs.Layer {
		l := &rootfs.Layer{SearchDir: dir}
		l.AddBinary(name, source)
		return l
	}
	setuid := &rootfs.Layer{}
	setuid.CopyFile("/bin/nnp", filepath.Join(dir, "nonewprivs"), 0o6755)
	agnhost, nginx := agnhostLayer(dir), nginxLayer()
	kitten := &rootfs.Layer{} // mounted as a volume
	kitten.WriteFile("/data.json", `{"image": "kitten.jpg"}`, 0o644)
	kitten.WriteFile("/etc/os-release", "NAME=\"Alpine Linux\"\n", 0o644)

	const e2e = "e2e-test-images/"
	images := map[string]v1.Image{}
	for name, image := range map[string]struct {
		layer           *rootfs.Layer
		entrypoint, cmd []string
	}{
		"pause:3.10.2":                  {binary("/pause", "catatonit"), []string{"/pause", "-P"}, nil},
		"etcd:3.7.0-0":                  {binary("/usr/local/bin/etcd", "etcd"), nil, []string{"etcd"}},
		e2e + "agnhost:2.55":            {agnhost, []string{"/agnhost"}, []string{"pause"}},
		e2e + "agnhost:2.66.1":          {agnhost, []string{"/agnhost"}, []string{"pause"}},
		e2e + "nautilus:1.8":            {agnhost, []string{"/agnhost"}, []string{"test-webserver"}},
		e2e + "kitten:1.8":              {kitten, nil, []string{"sh"}},
		e2e + "glibc-dns-testing:2.1.1": {agnhost, nil, []string{"bash"}},
		e2e + "busybox:1.37.0-2":        {busybox, nil, []string{"sh"}},
		e2e + "nginx:1.27.0-2":          {nginx, nil, []string{"nginx"}},
		e2e + "nginx:1.28.0-2":          {nginx, nil, []string{"nginx"}},
		e2e + "nonewprivs:1.4":          {setuid, nil, []string{"nnp"}},
		e2e + "sample-apiserver:1.29.2": {binary("/server", "sample-apiserver"), []string{"/server"}, nil},
	} {
		// The label gives each image its own ID, so that a pod's status names the image that the pod requested.
		config := v1.Config{Entrypoint: image.entrypoint, Cmd: image.cmd, Labels: map[string]string{"name": name}}
		var err error
		if images[name], err = rootfs.Image(config, base, image.layer); err != nil {
			return nil, fmt.Errorf("build %s: %w", name, err)
		}
	}
	return images, nil
}

func agnhostLayer(dir string) *rootfs.Layer {
	l := &rootfs.Layer{SearchDir: dir}
	l.AddBinaries("/", "agnhost")
	l.Symlink("/agnhost-2", "agnhost")
	l.AddBinaries("/bin", "curl", "dig", "getent", "ip", "nslookup", "ss")
	l.AddBinaries("/bin", "wget") // that of Debian's BusyBox crashes with -T
	l.AddBinary("/bin/nc", "nc.openbsd")
	l.Mkdir("/uploads", 0o755)
	for _, file := range []string{"localhost.crt", "localhost.key"} {
		l.CopyFile("/"+file, filepath.Join(dir, file), 0o644)
	}
	l.WriteFile("/data.json", `{"image": "nautilus.jpg"}`, 0o644)
	return l
}

func nginxLayer() *rootfs.Layer {
	l := &rootfs.Layer{}
	l.AddBinaries("/bin", "nginx")
	l.Mkdir("/var/lib/nginx", 0o777)
	l.Mkdir("/var/log/nginx", 0o777)
	l.WriteFile("/usr/share/nginx/html/index.html", "It works!\n", 0o644)
	l.WriteFile("/etc/nginx/nginx.conf", `daemon off;
pid /tmp/nginx.pid;
events {}
http {
	server {
		listen 80;
		root /usr/share/nginx/html;
	}
}
`, 0o644)
	return l
}
