//go:build release

package compose

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"muster/deploy/e2e"
)

const rebootFile = `
name: own
services:
  web:
    image: box
    init: true
    ports: [{published: 8080, target: 80, x-muster: {nodes: all}}]
    deploy: {placement: {constraints: [node.hostname == shop-a]}}
    command: [sh, -c, 'echo -n a >>/tmp/runs; exec httpd -f -h /tmp']
`

func TestComposeContainerKeepsItsFilesAfterReboot(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, file := e2e.StartCompany(t), filepath.Join(t.TempDir(), "compose.yaml")
	c.Cloud.CLI("image", "push", e2e.ComposeImage(t))
	e2e.NoError(t, os.WriteFile(file, []byte(rebootFile), 0o644))
	c.Cloud.CLI("compose", "-f", file, "up")
	c.ShopA.Node.Kill()
	c.ShopA.Reboot()
	e2e.Await(t, "the writes of both runs", func() bool {
		body, err := e2e.GetBody((&net.Dialer{}).DialContext, "http://"+c.Cloud.Address+":8080/runs", "")
		return err == nil && len(body) >= 2
	})
	c.Cloud.CLI("compose", "-f", file, "down")
}
