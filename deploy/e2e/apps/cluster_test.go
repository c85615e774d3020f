package apps

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"muster/deploy/e2e"
)

// cluster is a secured cluster of three machines with default settings.
type cluster struct {
	e2e.Company
	bootScript string
}

func startCluster(t *testing.T, bootScript string) engine {
	var files syscall.Rlimit
	e2e.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	files.Cur = 1024 // the daemons inherit the soft limit of the systemd unit
	e2e.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files))

	c, dir := &cluster{e2e.Company{T: t}, bootScript}, t.TempDir()
	var machines []*e2e.Machine
	for i := 1; i <= 3; i++ {
		site := e2e.PowerOn(t, dir, fmt.Sprint("node", i), fmt.Sprint("198.18.0.", i), e2e.InternetGateway, nil)
		c.All, machines = append(c.All, site), append(machines, site.Machine)
	}
	e2e.NoError(t, c.All[2].Shell(bootScript))
	e2e.FormCluster(t, machines)
	c.AwaitLeader()
	return c
}

func (c *cluster) environment() []string {
	muster := "nsenter --net=" + c.All[0].Namespace + " " + e2e.Binary
	return append(os.Environ(),
		"ENGINE=muster", "MUSTER="+muster, "COMPOSE="+muster+" compose", "MUSTER_TOKEN="+c.All[0].Node.Token)
}

func (c *cluster) loadImage(dir string) error {
	_, err := c.All[0].TryCLI("image", "push", dir)
	return err
}

func (c *cluster) killDaemons() {
	for _, site := range c.All {
		site.Node.Kill()
	}
}

func (c *cluster) crashDaemons() {
	c.killDaemons()
	c.AwaitLeader()
}

func (c *cluster) reboot() {
	c.killDaemons()
	for _, site := range c.All {
		e2e.NoError(c.T, site.PowerOff())
		site.PowerOn()
	}
	e2e.NoError(c.T, c.All[2].Shell(c.bootScript))
	c.AwaitLeader()
}
