package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	uploadNode, uploadClient = "10.78.0.2", "10.78.0.1"
	uploadSink               = uploadClient + ":9000"
	uploadConnections        = 4
	uploadRequests           = 200

	// slowUplink limits the node to 10 Mbit/s. pfifo_fast is the kernel's default queueing discipline.
	slowUplink = `tc qdisc add dev eth0 root handle 1: tbf rate 10mbit burst 3000 limit 1500000
tc qdisc add dev eth0 parent 1:1 pfifo_fast`
)

// uploadLatency measures how much a revocable upload on a slow link delays requests to nginx. Each sample is the median
// latency next to an upload, divided by the median just before it.
func uploadLatency(ctx context.Context, m *machine) (o outcome, err error) {
	for _, tool := range []string{"nginx", "tc", "bash", "taskset"} {
		if _, err := exec.LookPath(tool); err != nil {
			return o, cannot("%s is missing: run deploy/deps.sh bench", tool)
		}
	}
	u := &uploadRun{}
	if u.dir, err = os.MkdirTemp("", "muster-bench-upload-"); err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(u.dir)) }()
	if u.client, err = hosts.New(u.dir, "client"); err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, u.client.Release()) }()
	node, err := hosts.New(u.dir, "node")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, node.Release()) }()
	sink, err := u.connect(node)
	if err != nil {
		return o, err
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	defer sink.Close()
	readers.Go(func() { u.discardUploads(sink, &readers) })
	cfg := testbed.Config{Hosts: []*hosts.Host{node}, Args: []string{
		"--oversubscription", "auto", "--qos", "off", // throttling would hide the effect of the packets' priority
		"--cgroups-separate-revocable=false", // or other processes on the machine could keep the upload from the link
	}}
	err = withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) (err error) {
		u.node = c.Machines[0]
		o, err = u.measure(ctx)
		return err
	})
	return o, err
}

type uploadRun struct {
	dir    string
	client *hosts.Host
	node   *testbed.Machine

	connections, received atomic.Int64
}

// connect links the node to the client, and listens there for uploads.
func (u *uploadRun) connect(node *hosts.Host) (sink net.Listener, err error) {
	if err := u.client.Do(func() error { return hosts.Bridge("lan", uploadClient+"/24") }); err != nil {
		return nil, err
	}
	if err := node.ConnectToBridge("eth0", uploadNode+"/24", uploadClient, u.client, "lan"); err != nil {
		return nil, err
	}
	if err := node.Shell(slowUplink); err != nil {
		return nil, cannot("needs the queueing disciplines tbf and pfifo_fast: %v", err)
	}
	err = u.client.Do(func() (err error) {
		sink, err = net.Listen("tcp", uploadSink)
		return err
	})
	return sink, err
}

// discardUploads counts what the sink receives, until it is closed.
func (u *uploadRun) discardUploads(sink net.Listener, readers *sync.WaitGroup) {
	for {
		conn, err := sink.Accept()
		if err != nil {
			return
		}
		u.connections.Add(1)
		readers.Go(func() {
			defer u.connections.Add(-1)
			defer conn.Close()
			for buffer := make([]byte, 64<<10); conn.SetReadDeadline(time.Now().Add(10*time.Second)) == nil; {
				n, err := conn.Read(buffer)
				if u.received.Add(int64(n)); err != nil {
					return
				}
			}
		})
	}
}

func (u *uploadRun) measure(ctx context.Context) (o outcome, err error) {
	if err := u.runService(ctx, "web", nginx(uploadNode), ""); err != nil {
		return o, err
	}
	if err := testbed.Await(ctx, "nginx to respond", func() bool { return u.client.Do(requestPage) == nil }); err != nil {
		return o, err
	}
	for _, c := range []struct {
		network   string
		revocable bool
	}{{"host", true}, {"container/bridge", true}, {"container/bridge", false}} {
		idle, err := u.medianLatency(ctx)
		if err != nil {
			return o, err
		}
		fields := fmt.Sprintf("revocable: %t\nnetworks: [{mode: %s}]", c.revocable, c.network)
		busy, rate, err := u.measureUpload(ctx, fields)
		if err != nil {
			return o, err
		}
		if c.revocable {
			o.samples, o.missed = append(o.samples, busy/idle), o.missed || rate < 8 // a slow upload would prove nothing
		}
		o.notes = append(o.notes, fmt.Sprintf("network %s, revocable %t: %s when idle, %s next to %.1f Mbit/s",
			c.network, c.revocable, quantity(idle, "ms"), quantity(busy, "ms"), rate))
	}
	return o, nil
}

func (u *uploadRun) runService(ctx context.Context, id, command, fields string) error {
	file := filepath.Join(u.dir, id+".yaml")
	definition := fmt.Appendf(nil, "id: /%s\ncmd: %q\ncpus: 0.2\nmem: 64\n%s\n", id, command, fields)
	if err := os.WriteFile(file, definition, 0o644); err != nil {
		return err
	}
	_, err := u.node.Run(ctx, "service", "run", file)
	return err
}

// measureUpload returns the latency in ms next to an upload, and the upload's rate in Mbit/s.
func (u *uploadRun) measureUpload(ctx context.Context, fields string) (latency, rate float64, err error) {
	send := fmt.Sprintf("bash -c 'cat /dev/zero >/dev/tcp/%s' & ", strings.Replace(uploadSink, ":", "/", 1))
	if err := u.runService(ctx, "upload", strings.Repeat(send, uploadConnections)+"wait", fields); err != nil {
		return 0, 0, err
	}
	before := u.received.Load()
	underWay := func() bool { return u.connections.Load() == uploadConnections && u.received.Load() > before+2<<20 }
	if err := testbed.Await(ctx, "the upload", underWay); err != nil {
		return 0, 0, err
	}
	before, began := u.received.Load(), time.Now()
	if latency, err = u.medianLatency(ctx); err != nil {
		return 0, 0, err
	}
	rate = float64(u.received.Load()-before) * 8 / 1e6 / time.Since(began).Seconds()
	if _, err := u.node.Run(ctx, "service", "rm", "/upload"); err != nil {
		return 0, 0, err
	}
	return latency, rate, testbed.Await(ctx, "the upload to stop", func() bool { return u.connections.Load() == 0 })
}

// medianLatency returns the time in ms for a request on a new connection.
func (u *uploadRun) medianLatency(ctx context.Context) (float64, error) {
	var times []float64
	err := u.client.Do(func() error {
		for end := time.Now().Add(20 * time.Second); len(times) < uploadRequests && time.Now().Before(end); {
			began := time.Now()
			if err := requestPage(); err != nil {
				return err
			}
			times = append(times, time.Since(began).Seconds()*1000)
			if err := testbed.Pause(ctx, 20*time.Millisecond); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return median(times), nil
}

// requestPage asks only for the headers, so that the response itself hardly occupies the link.
func requestPage() error {
	conn, err := net.DialTimeout("tcp", uploadNode+":8080", 10*time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = io.WriteString(conn, "HEAD /page HTTP/1.0\r\n\r\n")
	if err := errors.Join(err, conn.SetDeadline(time.Now().Add(10*time.Second))); err != nil {
		return err
	}
	response, err := io.ReadAll(conn)
	if err == nil && !strings.HasPrefix(string(response), "HTTP/1.1 200") {
		err = fmt.Errorf("nginx responded with %q", response)
	}
	return err
}
