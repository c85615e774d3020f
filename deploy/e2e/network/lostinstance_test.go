package network

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
)

const tcpEchoService = `{id: /echo, cpus: 0.1, mem: 64, constraints: [[hostname, IS, node1]],
  publish: [{port: 7, nodes: all}],
  networks: [{mode: container, name: muster}], args: [python3, -c, "import socketserver as s;
    s.ThreadingTCPServer(('', 7), lambda c, *_: [c.send(b) for b in iter(lambda: c.recv(1), b'')]).serve_forever()"]}`

func TestConnectionsToALostInstanceAreReset_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	flags := []string{"--agent-ping-timeout", "1s", "--max-agent-ping-timeouts", "3"}
	all := e2e.StartReachableMachines(t, flags, flags)
	office, shop := all[0], all[1]
	definition := filepath.Join(t.TempDir(), "echo.yaml")
	e2e.NoError(t, os.WriteFile(definition, []byte(tcpEchoService), 0o644))
	office.CLI("service", "run", definition)
	echo := func(c net.Conn) error {
		_, writeErr := c.Write([]byte("?"))
		deadlineErr := c.SetReadDeadline(time.Now().Add(e2e.Timeout))
		_, err := io.ReadFull(c, make([]byte, 1))
		return errors.Join(writeErr, deadlineErr, err)
	}
	connect := func() (net.Conn, error) {
		c, err := net.Dial("tcp", office.Address+":7")
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { c.Close() })
		return c, echo(c)
	}
	open, err := e2e.Retry(t, "the published port", connect)
	e2e.NoError(t, err)

	shop.Node.Kill()
	e2e.Await(t, "the instance to leave the network map", func() bool {
		_, err := connect()
		return err != nil
	})
	if err := echo(open); err != nil {
		t.Fatalf("the connection to a node that is only cut off from the leader failed: %v", err)
	}

	shop.PartitionFrom(netip.MustParseAddr(office.Address))
	if err := echo(open); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection to a lost instance got %v, want a reset", err)
	}
}
