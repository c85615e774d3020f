package main

import (
	"bufio"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"

	"github.com/vishvananda/netlink"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	wireGuardPort = 51820
	tunnelMTU     = 1280 // the MTU of muster's tunnel device
)

func wireGuardAddress(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 78, 0, byte(i + 1)}) }

// withWireGuard connects the last two machines of a machineSet with upstream wireguard-go, and calls do with the path from
// the first to the second. It sends no packets, so there is no session yet.
func withWireGuard(ctx context.Context, b machineSet, do func(networkPath) error) error {
	program := filepath.Join(b.dir, "wireguard-go")
	// The linker flag moves the control socket from /var/run to the working directory.
	if out, err := exec.CommandContext(ctx, "go", "-C", "deploy/bench/wireguard", "build", "-o", program,
		"-ldflags", "-X golang.zx2c4.com/wireguard/ipc.socketDirectory=.", "golang.zx2c4.com/wireguard",
	).CombinedOutput(); err != nil {
		return fmt.Errorf("build wireguard-go: %w:\n%s", err, out)
	}
	first, second := len(b.machines)-2, len(b.machines)-1
	peers, keys := map[int]int{first: second, second: first}, map[int]*ecdh.PrivateKey{}
	for i := range peers {
		var err error
		if keys[i], err = ecdh.X25519().GenerateKey(rand.Reader); err != nil {
			return err
		}
	}
	for i, peer := range peers {
		device := fmt.Sprint("wg", i)
		cmd := sessionCommand(ctx, program, "-f", device)
		cmd.Dir = b.dir
		if err := b.machines[i].Do(cmd.Start); err != nil {
			return fmt.Errorf("start wireguard-go: %w", err)
		}
		defer kill(cmd)
		err := configureWireGuard(ctx, filepath.Join(b.dir, device+".sock"), fmt.Sprintf(
			"private_key=%x\nlisten_port=%d\npublic_key=%x\nendpoint=%s:%d\nallowed_ip=%s/32\n", keys[i].Bytes(),
			wireGuardPort, keys[peer].PublicKey().Bytes(), siteAddress(peer), wireGuardPort, wireGuardAddress(peer)))
		if err == nil {
			err = b.machines[i].Do(func() error { return bringUpTunnel(device, wireGuardAddress(i)) })
		}
		if err != nil {
			return fmt.Errorf("configure wireguard-go: %w", err)
		}
	}
	return do(networkPath{b.machines[first], wireGuardAddress(second)})
}

// kill kills a started command and waits for it.
func kill(cmd *exec.Cmd) { _, _ = cmd.Process.Kill(), cmd.Wait() } // the errors only report the kill

func configureWireGuard(ctx context.Context, socket, settings string) error {
	var conn net.Conn
	if err := testbed.Await(ctx, socket, func() bool {
		var err error
		conn, err = net.Dial("unix", socket)
		return err == nil
	}); err != nil {
		return err
	}
	defer conn.Close()
	if _, err := fmt.Fprintf(conn, "set=1\n%s\n", settings); err != nil {
		return err
	}
	response, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && response != "errno=0\n" {
		err = fmt.Errorf("unexpected response %q", response)
	}
	return err
}

func bringUpTunnel(device string, address netip.Addr) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetMTU(link, tunnelMTU); err != nil {
		return err
	}
	return hosts.SetLinkUp(device, address.String()+"/24")
}
