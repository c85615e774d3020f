package nodeimage

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed checksums.txt
var embeddedChecksums string

// embeddedChecksum returns the SHA-256 checksum that muster expects of a URL, if it has one.
func embeddedChecksum(url string) (sum string, ok bool) {
	for line := range strings.Lines(embeddedChecksums) {
		if sum, ok := strings.CutSuffix(strings.TrimSpace(line), "  "+url); ok {
			return sum, true
		}
	}
	return "", false
}

// Versions of the dependencies. etcd, CoreDNS and the CNI plugins follow build/dependencies.yaml of EarlierDefault, and
// work up to DefaultVersion. A new minor version of etcd would reach existing clusters with any new image, and prevent
// a return to the previous image. containerd is its current long-term release, and runc follows its
// script/setup/runc-version.
const (
	etcdVersion       = "3.6.5"
	corednsVersion    = "1.12.1"
	cniVersion        = "1.7.1"
	containerdVersion = "2.3.7"
	runcVersion       = "1.5.2"
)

// An artifact is a file of an upstream release: a binary, or a gzipped tar archive of binaries.
type artifact struct {
	baseURL   string
	file      string
	checksums string // name of the file that has the SHA-256 checksum
	binaries  []string
}

// releaseArtifacts returns the artifacts that provide releaseBinaries.
func releaseArtifacts(version, arch string) []artifact {
	github := func(project, version string) string {
		return "https://github.com/" + project + "/releases/download/v" + version + "/"
	}
	var all []artifact
	for _, binary := range kubernetesBinaries {
		baseURL := fmt.Sprintf("https://dl.k8s.io/release/%s/bin/linux/%s/", version, arch)
		all = append(all, artifact{baseURL, binary, binary + ".sha256", []string{binary}})
	}
	etcd := fmt.Sprintf("etcd-v%s-linux-%s.tar.gz", etcdVersion, arch)
	coredns := fmt.Sprintf("coredns_%s_linux_%s.tgz", corednsVersion, arch)
	cni := fmt.Sprintf("cni-plugins-linux-%s-v%s.tgz", arch, cniVersion)
	containerd := fmt.Sprintf("containerd-static-%s-linux-%s.tar.gz", containerdVersion, arch)
	return append(all, []artifact{
		{github("etcd-io/etcd", etcdVersion), etcd, "SHA256SUMS", []string{"etcd"}},
		{github("coredns/coredns", corednsVersion), coredns, coredns + ".sha256", []string{"coredns"}},
		{github("containernetworking/plugins", cniVersion), cni, cni + ".sha256", cniPlugins},
		{github("containerd/containerd", containerdVersion), containerd, containerd + ".sha256sum", containerdBinaries},
		{github("opencontainers/runc", runcVersion), "runc." + arch, "runc.sha256sum", []string{"runc"}},
	}...)
}
