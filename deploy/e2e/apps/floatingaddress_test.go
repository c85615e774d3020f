//go:build release

package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/e2e/recipe"
)

const floatingAddress = "192.168.1.100" // from the example's keepalived.conf

// exampleOverride replaces the example's images. Its web server responds with the client's address.
const exampleOverride = `
services:
  keepalived: {build: !reset null, image: catalogue/keepalived}
  web: {image: catalogue/nginx, configs: [{source: site, target: /etc/nginx/conf.d/default.conf}]}
configs:
  site: {content: "server { listen 80; return 200 $$remote_addr; }"}
`

func TestFloatingAddressExampleSurvivesPowerFailures(t *testing.T) {
	builder := recipe.NewBuilder(t)
	var images []string
	for _, name := range []string{"keepalived", "nginx"} {
		image, err := builder.Build(name)
		e2e.NoError(t, err)
		images = append(images, image)
	}
	if e2e.RerunIsolated(t) { // only now, because building the images needs the network
		return
	}
	c, holder, backup := e2e.StartShopCompany(t, "--zone", "shop1")
	client := e2e.NewUnpluggedMachine(t, t.TempDir(), "client", "192.168.1.50")
	client.Plug("eth0", client.Address+"/24", holder.Gateway, holder.Router, "lan")
	for _, image := range images {
		c.Cloud.CLI("image", "push", image)
	}
	override := filepath.Join(t.TempDir(), "override.yaml")
	e2e.NoError(t, os.WriteFile(override, []byte(exampleOverride), 0o644))
	example := e2e.SourcePath("deploy/examples/floating-address/compose.yaml")
	up := []string{"compose", "-f", example, "-f", override, "up"}
	_, err := c.Cloud.TryCLI(up...)
	allow := regexp.MustCompile(`node settings set .*`).FindString(fmt.Sprint(err))
	if allow == "" {
		t.Fatalf("up: got %v, want an error with the command that allows the capabilities", err)
	}
	c.Cloud.CLI(strings.Fields(allow)...)
	c.Cloud.CLI(up...)

	awaitPage(client, floatingAddress)
	if holdsFloatingAddress(backup) {
		holder, backup = backup, holder
	}
	failOver := func() {
		if !holdsFloatingAddress(holder) || holdsFloatingAddress(backup) {
			t.Fatalf("%s is not the only holder of %s", holder.Name, floatingAddress)
		}
		powerOff(holder)
		start := time.Now()
		awaitPage(client, floatingAddress)
		t.Logf("the failover to %s took %v", backup.Name, time.Since(start).Round(time.Second))
		holder, backup = backup, holder
	}
	failOver()

	// Without a leader, the first holder boots and takes over again.
	powerOff(c.Cloud)
	backup.PowerOn()
	backup.StartDaemon(backup.Args...)
	awaitPage(client, backup.Address)
	e2e.Await(t, "keepalived to start", func() bool { return len(backup.PIDsOf("keepalived")) > 0 })
	failOver()

	for _, site := range []*e2e.Site{c.Cloud, backup} {
		site.PowerOn()
	}
	c.AwaitLeader()
	c.Cloud.AwaitOutput("network check cloud "+holder.Name, e2e.Succeeds, "packet ok")
}

func powerOff(site *e2e.Site) {
	site.Node.Kill()
	e2e.NoError(site.T, site.PowerOff())
}

func holdsFloatingAddress(site *e2e.Site) bool {
	return site.Shell("ip -brief address show eth0 | grep -F "+floatingAddress+"/") == nil
}

// awaitPage waits until the example's web server responds at an address, and sees the client's own.
func awaitPage(client *e2e.Machine, address string) {
	client.T.Helper()
	check := fmt.Sprintf(`test "$(curl -sS --noproxy '*' --max-time 1 %s:8080)" = %s`, address, client.Address)
	_, err := e2e.Retry(client.T, "the page at "+address, func() (any, error) { return nil, client.Shell(check) })
	e2e.NoError(client.T, err)
}
