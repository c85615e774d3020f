package bridge

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/google/nftables"
)

// prefix is the common prefix of the names of all bridges and nftables tables that muster nodes create.
const prefix = "muster-"

// checkPortsFree returns an error if another container or a host process uses one of the ports.
func (b *Bridge) checkPortsFree(ports []Port) error {
	for i, p := range ports {
		for _, q := range ports[:i] {
			if p.Host == q.Host && p.Protocol == q.Protocol {
				return fmt.Errorf("%w: %s is mapped twice", ErrPortUnavailable, p)
			}
		}
		for id, l := range b.leases {
			for _, q := range l.Ports {
				if p.Host == q.Host && p.Protocol == q.Protocol {
					return fmt.Errorf("%w: %s is already mapped to container %s", ErrPortLeased, p, id)
				}
			}
		}
		if err := checkBindable(p); err != nil {
			return fmt.Errorf("%w: %s is used by a process of this machine: %w", ErrPortUnavailable, p, err)
		}
	}
	return nil
}

// checkBindable tests whether a process could listen on the host port.
func checkBindable(p Port) error {
	var taken io.Closer
	var err error
	at := ":" + strconv.Itoa(int(p.Host))
	if p.Protocol == "udp" {
		taken, err = net.ListenPacket("udp4", at)
	} else {
		taken, err = net.Listen("tcp4", at)
	}
	if err != nil {
		return err
	}
	return taken.Close()
}

// checkOtherNodes returns an error if another node on this machine has mapped one of the ports.
func (b *Bridge) checkOtherNodes(wanted []Port) error {
	if len(wanted) == 0 {
		return nil
	}
	c := &nftables.Conn{}
	tables, err := c.ListTablesOfFamily(nftables.TableFamilyIPv4)
	if err != nil {
		return fmt.Errorf("list nftables tables: %w", err)
	}
	for _, t := range tables {
		if t.Name == b.cfg.Name || !strings.HasPrefix(t.Name, prefix) {
			continue
		}
		elements, err := c.GetSetElements(&nftables.Set{Table: t, Name: portMap})
		if err != nil {
			continue // the table was just removed, or is not the table of a muster node
		}
		taken := make(map[string]bool, len(elements))
		for _, e := range elements {
			taken[string(e.Key)] = true
		}
		for _, p := range wanted {
			if taken[string(portKey(p))] {
				return fmt.Errorf("%w: %s is already mapped to a container of another node on this machine (bridge %s)", ErrPortUnavailable, p, t.Name)
			}
		}
	}
	return nil
}
