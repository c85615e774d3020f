package main

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
)

const (
	shopNodes     = 10
	shopImageSize = 100e6
	shopLinkRate  = 20e6 / 8 // bytes per second
	shopRegistry  = "10.9.0.1:5000"
)

// shop is a site behind a slow link. The leader and the image registry are at the other end.
type shop struct {
	link   *hosts.WAN
	office *hosts.Host
	hosts  []*hosts.Host // the office first
	leader *testbed.Machine
	nodes  []*testbed.Machine
}

// maxCopies is the goal for the data that crosses the link, relative to the size of the image.
const maxCopies = 1.1

// imageToSite measures how long ten nodes take to start an image, relative to one node.
func imageToSite(ctx context.Context, m *machine) (o outcome, err error) {
	err = withShop(ctx, m, func(s *shop) error {
		one, err := s.start(ctx, "one", "first", s.nodes[:1])
		if err != nil {
			return err
		}
		ten, err := s.start(ctx, "ten", "second", s.nodes)
		o.samples, o.missed = []float64{ten.took.Seconds() / one.took.Seconds()}, ten.copies > maxCopies
		o.notes = []string{"one node: " + one.String(), fmt.Sprintf("ten nodes: %v (goal: %v copies)", ten, maxCopies)}
		return err
	})
	return o, err
}

// imageToSiteWithFaults starts an image while the site's only copy is corrupt, and another one while the downloading
// node is killed halfway. It measures the larger number of copies that cross the link.
func imageToSiteWithFaults(ctx context.Context, m *machine) (o outcome, err error) {
	err = withShop(ctx, m, func(s *shop) error {
		if _, err := s.start(ctx, "seed", "first", s.nodes[:1]); err != nil {
			return err
		}
		if err := corruptLayers(s.nodes[0]); err != nil {
			return err
		}
		corrupt, err := s.start(ctx, "corrupt", "first", s.nodes[1:])
		if err != nil {
			return err
		}
		killed, err := s.startAndKill(ctx, "second")
		o.samples = []float64{max(corrupt.copies, killed.copies)}
		o.notes = []string{"with a corrupt peer: " + corrupt.String(), "with the downloader killed: " + killed.String()}
		return err
	})
	return o, err
}

// withShop runs measure with a shop whose image registry has the images "first" and "second".
func withShop(ctx context.Context, m *machine, measure func(*shop) error) error {
	if _, err := os.Stat(shopProgram); err != nil {
		return cannot("%s is missing: install busybox-static", shopProgram)
	}
	return withEmptyShop(ctx, m, func(s *shop) error {
		if err := errors.Join(s.publish(ctx, "first"), s.publish(ctx, "second")); err != nil {
			return err
		}
		return measure(s)
	})
}

func withEmptyShop(ctx context.Context, m *machine, measure func(*shop) error) (err error) {
	s, remove, err := newShop()
	defer func() { err = errors.Join(err, remove()) }()
	if err != nil {
		return err
	}
	cfg := testbed.Config{Hosts: s.hosts, Voters: 1, Args: []string{"--insecure-registries", shopRegistry}}
	return withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
		s.leader, s.nodes = c.Machines[0], c.Machines[1:]
		return measure(s)
	})
}

// newShop builds the network and starts the image registry. The caller must call remove, also after an error.
func newShop() (s *shop, remove func() error, err error) {
	s = &shop{link: hosts.NewWAN(10*time.Millisecond, 0)}
	s.link.LimitRate(shopLinkRate)
	server := &http.Server{Handler: registry.New(registry.Logger(log.New(io.Discard, "", 0)))}
	var all []*hosts.Host
	dir, err := os.MkdirTemp("", "muster-shop-")
	remove = func() error {
		err := errors.Join(server.Close(), s.link.Close())
		for _, h := range all {
			err = errors.Join(err, h.Release())
		}
		return errors.Join(err, os.RemoveAll(dir))
	}
	if err != nil {
		return s, remove, err
	}
	router, err := s.link.Router(dir, "router", "10.9.0.2/24")
	if router != nil {
		all = append(all, router)
	}
	for i := 0; i <= shopNodes && err == nil; i++ {
		var h *hosts.Host
		if h, err = hosts.New(dir, fmt.Sprint("host", i)); err != nil {
			break
		}
		if all, s.hosts = append(all, h), append(s.hosts, h); i == 0 {
			s.office, err = h, s.link.Connect(h, "10.9.0.1/24")
		} else {
			err = h.ConnectToBridge("eth0", fmt.Sprintf("192.168.1.%d/24", 10+i), "192.168.1.1", router, "lan")
		}
	}
	if err != nil {
		return s, remove, err
	}
	return s, remove, s.office.Do(func() error {
		l, err := net.Listen("tcp", shopRegistry)
		if err == nil {
			go server.Serve(l) // returns when the server is closed
		}
		return err
	})
}

const shopProgram = "/bin/busybox"

// publish puts an image with one incompressible layer into the image registry.
func (s *shop) publish(ctx context.Context, repository string) error {
	program, err := os.ReadFile(shopProgram)
	if err != nil {
		return err
	}
	filler := make([]byte, shopImageSize-len(program))
	rand.Read(filler)
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for file, body := range map[string][]byte{"busybox": program, "filler": filler} {
		if err := w.WriteHeader(&tar.Header{Name: file, Mode: 0o755, Size: int64(len(body))}); err != nil {
			return err
		}
		if _, err := w.Write(body); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(archive.Bytes())), nil
	})
	if err != nil {
		return err
	}
	img, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: runtime.GOARCH, Config: v1.Config{Entrypoint: []string{"/busybox", "sleep", "3600"}},
	})
	if err == nil {
		img, err = mutate.AppendLayers(img, layer)
	}
	ref, refErr := name.ParseReference(shopRegistry+"/"+repository, name.Insecure)
	if err = errors.Join(err, refErr); err != nil {
		return err
	}
	transport := &http.Transport{DialContext: s.leader.Dial, DisableKeepAlives: true}
	return remote.Write(ref, img, remote.WithContext(ctx), remote.WithTransport(transport))
}

// shopStart is the result of starting a service at the shop.
type shopStart struct {
	took      time.Duration
	copies    float64 // all bytes on the link, including headers and control traffic, relative to the image
	roundTrip float64 // median across the link, in ms
}

func (r shopStart) String() string {
	return fmt.Sprintf("%.1f s, %.2f copies on the link, round trip %.0f ms", r.took.Seconds(), r.copies, r.roundTrip)
}

// start runs one instance on each of the given nodes, and waits until it runs on all those that are still up.
func (s *shop) start(ctx context.Context, id, repository string, on []*testbed.Machine) (r shopStart, err error) {
	c, err := s.leader.Client(client.Config{})
	if err != nil {
		return r, err
	}
	defer c.Close()
	var names []string
	for _, d := range on {
		names = append(names, d.Name)
	}
	began, before := time.Now(), s.link.BytesTransferred()
	err = c.SendJSON(ctx, http.MethodPost, "/v2/apps", map[string]any{
		"id": id, "cpus": 0.1, "mem": 32, "instances": len(on),
		"container":   map[string]any{"type": "MESOS", "docker": map[string]any{"image": shopRegistry + "/" + repository}},
		"constraints": [][]string{{"hostname", "UNIQUE"}, {"hostname", "LIKE", strings.Join(names, "|")}},
	}, &struct{}{})
	var roundTrips []float64
	for err == nil {
		var v struct {
			App struct {
				TasksRunning    int
				LastTaskFailure struct{ Message string }
			}
		}
		err = c.GetJSON(ctx, "/v2/apps/"+id+"?embed=app.counts&embed=app.lastTaskFailure", &v)
		if failure := v.App.LastTaskFailure.Message; strings.HasPrefix(failure, "Failed to launch") {
			return r, fmt.Errorf("service %s: %s", id, failure)
		}
		up := 0
		for _, d := range on {
			if d.Running() {
				up++
			}
		}
		if v.App.TasksRunning >= up {
			break
		}
		sent := time.Now()
		if conn, err := s.nodes[0].Dial(ctx, "tcp", shopRegistry); err == nil {
			roundTrips = append(roundTrips, time.Since(sent).Seconds()*1000)
			_ = conn.Close() // nothing was sent
		}
		err = errors.Join(err, testbed.Pause(ctx, 250*time.Millisecond))
	}
	return shopStart{time.Since(began), float64(s.link.BytesTransferred()-before) / shopImageSize, median(roundTrips)}, err
}

// startAndKill starts an image on all nodes, and kills the daemon that downloads it when half of it has arrived.
func (s *shop) startAndKill(ctx context.Context, repository string) (shopStart, error) {
	const metric = "images/bytes_from_outside"
	before := map[*testbed.Machine]float64{}
	for _, d := range s.nodes {
		var err error
		if before[d], err = d.Metric(ctx, metric); err != nil {
			return shopStart{}, err
		}
	}
	half, killed := s.link.BytesTransferred()+shopImageSize/2, make(chan error, 1)
	go func() {
		err := testbed.AwaitFor(ctx, 3*time.Minute, "half of the image", func() bool {
			return s.link.BytesTransferred() >= half
		})
		for _, d := range s.nodes {
			if now, metricErr := d.Metric(ctx, metric); err == nil && metricErr == nil && now > before[d] {
				d.Kill()
				killed <- nil
				return
			}
		}
		killed <- errors.Join(err, errors.New("found no node that downloads the image"))
	}()
	r, err := s.start(ctx, "killed", repository, s.nodes)
	return r, errors.Join(err, <-killed)
}

// corruptLayers overwrites a part of each large blob of a node.
func corruptLayers(d *testbed.Machine) error {
	files, err := filepath.Glob(filepath.Join(d.Dir, "images", "blobs", "*"))
	damaged := 0
	for _, file := range files {
		if info, statErr := os.Stat(file); statErr != nil || info.Size() < shopImageSize/2 {
			continue
		}
		f, openErr := os.OpenFile(file, os.O_WRONLY, 0)
		if openErr != nil {
			return openErr
		}
		_, writeErr := f.WriteAt([]byte("corrupt"), shopImageSize/4)
		err, damaged = errors.Join(err, writeErr, f.Close()), damaged+1
	}
	if damaged == 0 {
		return errors.Join(err, fmt.Errorf("%s has no layer to corrupt", d.Name))
	}
	return err
}
