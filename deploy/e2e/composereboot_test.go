//go:build release

package e2e

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/isolatetest"
)

const rebootFile = `
name: own
services:
  web:
    image: box
    init: true
    ports: ["8080:80"]
    deploy: {placement: {constraints: [node.hostname == shop-a]}}
    command: [sh, -c, 'echo -n a >>/tmp/runs; exec httpd -f -h /tmp']
`

func TestComposeContainerKeepsItsFilesAfterReboot(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, file := newCompany(t), filepath.Join(t.TempDir(), "compose.yaml")
	c.cloud.must("image", "push", composeImage(t))
	noError(t, os.WriteFile(file, []byte(rebootFile), 0o644))
	c.cloud.must("compose", "-f", file, "up")
	c.shopA.kill()
	c.shopA.reboot()
	await(t, "the writes of both runs", func() bool {
		body, err := getBody((&net.Dialer{}).DialContext, "http://"+c.cloud.address+":8080/runs", "")
		return err == nil && len(body) >= 2
	})
	c.cloud.must("compose", "-f", file, "down")
}
