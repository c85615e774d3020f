package testbed

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"muster/deploy/testbed/hosts"
)

// WithExtraNode joins and starts a node on h, calls do, and then stops the node and deletes its files. The node is not
// added to c.Machines, and remains a member unless do removes it.
func (c *Cluster) WithExtraNode(ctx context.Context, name string, h *hosts.Host, do func(*Machine) error) error {
	d := &Machine{
		Name: name, Host: h, IP: "127.0.0.1", Dir: filepath.Join(c.cfg.Dir, name), Log: filepath.Join(c.cfg.Dir, name+".log"),
		Args: c.cfg.Args, Muster: c.cfg.Muster, Token: c.AdminToken, resources: c.cfg.Resources,
	}
	if err := c.join(ctx, d, false); err != nil {
		return err
	}
	if err := d.Start(); err != nil {
		return err
	}
	extra := Cluster{Machines: []*Machine{d}}
	if err := errors.Join(do(d), extra.Stop()); err != nil {
		return errors.Join(err, extra.Logs())
	}
	return errors.Join(os.RemoveAll(d.Dir), os.Remove(d.Log))
}
