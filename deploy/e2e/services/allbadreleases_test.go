//go:build release

package services

import "testing"

func TestBadReleasesFailEveryDeployingCommand(t *testing.T) {
	deployBadReleases(t,
		release{name: "crash", command: "exit 3", cause: "status 3"},
		crashesLater,
		release{name: "oom", command: "exec busybox dd if=/dev/zero of=/dev/null bs=200M", cause: "emory"},
		release{name: "unhealthy", check: "exit 5", cause: "not healthy after"},
		release{name: "image", image: "127.0.0.1:1/missing", cause: "127.0.0.1:1/missing"},
		release{name: "size", cpus: 100, cause: "cpus"},
	)
}
