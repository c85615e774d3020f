//go:build sharing

package sharing

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
)

// A request is one complete exchange with a server.
type request func(context.Context) error

// kafkaRequest writes 1 KiB with acks=all.
func (c cluster) kafkaRequest() request {
	node := c.Machines[0].Daemon
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return node.Dial(ctx, network, "127.0.0.153:53")
	}}
	addresses, err := resolver.LookupIP(c.ctx, "ip4", "kafka.shop.muster.")
	c.check(err)
	client, err := kgo.NewClient(kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.Dialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
			return node.Dial(ctx, network, addresses[0].String()+":9092")
		}))
	c.check(err)
	c.b.Cleanup(client.Close)
	return func(ctx context.Context) error {
		return client.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 1024))).FirstErr()
	}
}

// webRequest fetches a page of 4 KiB through the Service's port on the node.
func (c cluster) webRequest() request {
	node := c.Machines[0]
	client := http.Client{Transport: &http.Transport{DialContext: node.Daemon.Dial, MaxIdleConnsPerHost: 16}}
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+node.Address+":"+webPort, nil)
		if err != nil {
			return err
		}
		response, err := client.Do(req)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("the web service answered %s", response.Status)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}
}

// warmUp waits for a first response, and then sends enough requests for a JVM to compile its code.
func (send request) warmUp(ctx context.Context) error {
	err := testbed.Await(ctx, "a first response", func() bool { return send(ctx) == nil })
	for i := 0; i < 20_000 && err == nil; i++ {
		err = send(ctx)
	}
	return err
}

// measureP99 sends requests until stop is closed. One failed request is an error.
func (send request) measureP99(ctx context.Context, stop <-chan struct{}) (time.Duration, error) {
	var (
		requests  errgroup.Group
		mu        sync.Mutex
		latencies []time.Duration
	)
	for tick := time.Tick(requestInterval); ; <-tick {
		requests.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, testbed.Timeout)
			defer cancel()
			began := time.Now()
			err := send(ctx)
			took := time.Since(began)
			mu.Lock()
			defer mu.Unlock()
			latencies = append(latencies, took)
			return err
		})
		select {
		case <-stop:
			err := requests.Wait()
			slices.Sort(latencies)
			return latencies[len(latencies)*99/100], err
		default:
		}
	}
}
