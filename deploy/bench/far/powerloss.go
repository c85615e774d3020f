package far

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	transferSize = 24 << 20        // bytes of each transfer
	transferRate = 2 << 20         // bytes per second on the laptop's link, until the power is cut
	cutAfter     = 8 * time.Second // no transfer can have ended by then
	hangLimit    = 45 * time.Second
)

// PowerLoss measures the seconds from cutting the power of the CLI's node until each of several concurrent transfers
// fails. One that continues on another node counts as 0, unless it is still running after hangLimit.
func PowerLoss(ctx context.Context, muster string) (r Result, err error) {
	wan := hosts.NewWAN(0, 0)
	defer func() { err = errors.Join(err, wan.Close()) }()
	var addresses []netip.Addr
	connect := func(all []*hosts.Host) error {
		for i, h := range all {
			addresses = append(addresses, address(i))
			wan.SetDelay(address(0), address(i), RoundTrip/2)
			if err := wan.Connect(h, address(i).String()+"/24"); err != nil {
				return err
			}
		}
		return nil
	}

	err = withCluster(ctx, testbed.Config{Muster: muster}, connect, func(c *cluster) error {
		l := &laptop{cluster: c}
		if err := l.login(ctx, address(slices.Index(c.hosts, c.follower.Host)).String(), c.CA); err != nil {
			return err
		}
		transfers, err := l.prepareTransfers(ctx)
		if err != nil {
			return err
		}

		wan.LimitRateOf(address(0), transferRate)
		r, err = l.interrupt(ctx, transfers, func() error {
			defer wan.LimitRateOf(address(0), 0)
			defer c.follower.Kill() // after the partition, so that the kernel's FIN and RST packets are lost
			return c.follower.Host.Partition(addresses, addresses)
		})
		return err
	})
	return r, err
}

// prepareTransfers starts a service on the leader, and returns the commands.
func (l *laptop) prepareTransfers(ctx context.Context) ([]string, error) {
	db := withVolume(service("db", sleep))
	db["cpus"] = 1
	db["mem"] = 512
	db["constraints"] = [][]string{{"hostname", "IS", l.leader.Name}}
	if err := l.define(ctx, "service", db); err != nil {
		return nil, err
	}
	fill := fmt.Sprintf("head -c %d /dev/urandom >data/table", transferSize)
	if _, err := l.output(ctx, "task", "exec", "db", "--", "sh", "-c", fill); err != nil {
		return nil, err
	}
	sandbox, err := l.sandbox(ctx, "db")
	if err != nil {
		return nil, err
	}
	return []string{
		"task exec db -- cat data/table",
		"task cp db:" + sandbox + "/data/table table",
		"task cp app.bin db:" + sandbox,
		"volume backup db backup.tar",
		"image push app.tar",
	}, l.writeImage(ctx, "app", transferSize)
}

// interrupt starts the commands, calls cut while they run, and waits for them.
func (l *laptop) interrupt(ctx context.Context, commands []string, cut func() error) (r Result, err error) {
	limited, cancel := context.WithTimeout(ctx, cutAfter+hangLimit)
	defer cancel()
	errs := make([]error, len(commands))
	ended := make([]time.Time, len(commands))
	var running sync.WaitGroup
	for i, command := range commands {
		running.Go(func() {
			errs[i] = l.run(limited, command)
			ended[i] = time.Now()
		})
	}
	err = testbed.Pause(ctx, cutAfter)
	cutAt := time.Now()
	err = errors.Join(err, cut())
	running.Wait()
	if err != nil {
		return r, err
	}

	for i, command := range commands {
		name, _, _ := strings.Cut(command, ":")
		seconds := ended[i].Sub(cutAt).Seconds()
		switch {
		case seconds < 0:
			return r, errors.Join(fmt.Errorf("%s ended before the power was cut", name), errs[i])
		case errs[i] == nil:
			r.note("%s: continued, and finished after %.1f s", name, seconds)
			seconds = 0
		case errors.Is(errs[i], context.DeadlineExceeded):
			r.note("%s: still running after %v", name, hangLimit)
		default:
			r.note("%s: failed after %.1f s", name, seconds)
		}
		r.Samples = append(r.Samples, seconds)
	}
	return r, nil
}
