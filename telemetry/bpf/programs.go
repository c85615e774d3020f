package bpf

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

// programs holds the eBPF programs and maps that this daemon has loaded. Nothing is pinned, so the kernel releases them
// when the daemon exits. Other daemons on the machine load their own copies.
type programs struct {
	usages, places, threads, globals *ebpf.Map
	flush, level                     *ebpf.Program
	cpus                             int // number of CPUs for which counters are allocated
	links                            []link.Link
	network, oom                     bool // whether network traffic and OOM kills are counted

	failProgram string // for tests: name of a program that fails to load

	spec  *ebpf.CollectionSpec
	cache *btf.Cache
}

const mapGlobals = ".bss" // section that holds the programs' global variables

// globals mirrors the global variables of usage.bpf.c.
type globals struct {
	Levels  [maxLevels]uint32
	Version uint32
}

// load loads the programs into the kernel one at a time. The sched_switch and level programs are required. If another
// program fails to load, only its metric is affected.
func load(cgroupRoot string, o options, log *slog.Logger) (_ *programs, err error) {
	p := &programs{cache: btf.NewCache()}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.close())
		}
	}()
	if p.spec, err = loadUsage(); err != nil {
		return nil, err
	}
	usages := p.spec.Maps[usageMapUsages] // the map's declared size is for a single CPU
	if p.cpus, err = presentCPUs(); err != nil {
		return nil, err
	}
	usages.MaxEntries *= uint32(p.cpus)
	p.failProgram = o.failProgram
	if err := p.makeMaps(); err != nil {
		return nil, err
	}
	// Attach the egress program first. It is cheap to load, because it does not need the kernel's BTF.
	egressErr := p.attach(usageProgEgress, egressOf(cgroupRoot))
	if err := checkCopies(cgroupRoot, cmp.Or(o.copies, maxCopies), egressErr); err != nil {
		return nil, err
	}
	if err := p.attach(usageProgSchedSwitch, tracing); err != nil {
		return nil, err
	}
	if p.level, err = p.program(usageProgLevel); err != nil {
		return nil, err
	}
	if p.flush, err = p.program(usageProgFlush); err != nil {
		p.flush = nil
		log.Warn("usage of running tasks will be reported with a delay", "err", err)
	}
	if err := p.attach(usageProgSchedMigrateTask, tracing); err != nil {
		log.Warn("CPU waits that end on another CPU are not attributed", "err", err)
	}
	if err := p.attach(usageProgMarkVictim, tracing); err != nil {
		log.Debug("eBPF cannot count OOM kills, reading them from cgroup files", "err", err)
	} else {
		p.oom = true
	}
	if err := errors.Join(p.attach(usageProgIngress, ingressOf(cgroupRoot)), egressErr); err != nil {
		log.Warn("network traffic is not measured", "err", err)
	} else {
		p.network = true
	}
	p.spec, p.cache = nil, nil // release the kernel's BTF types, which take several megabytes
	return p, nil
}

func (p *programs) makeMaps() error {
	p.spec.Maps[mapGlobals].Flags |= unix.BPF_F_MMAPABLE // cilium/ebpf sets this flag on all data sections
	for name, m := range p.maps() {
		made, err := ebpf.NewMap(p.spec.Maps[name])
		if err != nil {
			return fmt.Errorf("create map %s: %w", name, err)
		}
		*m = made
	}
	return nil
}

// maps returns the maps that all programs share, keyed by name.
func (p *programs) maps() map[string]**ebpf.Map {
	return map[string]**ebpf.Map{
		usageMapUsages: &p.usages, usageMapPlaces: &p.places, usageMapThreads: &p.threads, mapGlobals: &p.globals,
	}
}

// program loads one program and binds it to the shared maps.
func (p *programs) program(name string) (*ebpf.Program, error) {
	if name == p.failProgram {
		return nil, fmt.Errorf("load program %s: %w", name, unix.EPERM)
	}
	one := p.spec.Copy()
	for other := range one.Programs {
		if other != name {
			delete(one.Programs, other)
		}
	}
	shared := map[string]*ebpf.Map{}
	for name, m := range p.maps() {
		shared[name] = *m
	}
	c, err := ebpf.NewCollectionWithOptions(one, ebpf.CollectionOptions{Cache: p.cache, MapReplacements: shared})
	if err != nil {
		return nil, fmt.Errorf("load program %s: %w", name, err)
	}
	defer c.Close()
	return c.DetachProgram(name), nil
}

func (p *programs) attach(name string, to func(*ebpf.Program) (link.Link, error)) error {
	prog, err := p.program(name)
	if err != nil {
		return err
	}
	defer prog.Close() // the link keeps the program loaded
	l, err := to(prog)
	if err != nil {
		return fmt.Errorf("attach program %s: %w", name, err)
	}
	p.links = append(p.links, l)
	return nil
}

func tracing(prog *ebpf.Program) (link.Link, error) {
	return link.AttachTracing(link.TracingOptions{Program: prog})
}

func ingressOf(cgroup string) func(*ebpf.Program) (link.Link, error) {
	return func(prog *ebpf.Program) (link.Link, error) {
		return link.AttachCgroup(link.CgroupOptions{Path: cgroup, Attach: ebpf.AttachCGroupInetIngress, Program: prog})
	}
}

func egressOf(cgroup string) func(*ebpf.Program) (link.Link, error) {
	return func(prog *ebpf.Program) (link.Link, error) {
		return link.AttachCgroup(link.CgroupOptions{Path: cgroup, Attach: ebpf.AttachCGroupInetEgress, Program: prog})
	}
}

func (p *programs) close() error {
	var errs []error
	for _, l := range p.links {
		errs = append(errs, l.Close())
	}
	for _, prog := range []*ebpf.Program{p.flush, p.level} {
		errs = append(errs, prog.Close())
	}
	for _, m := range p.maps() {
		errs = append(errs, (*m).Close())
	}
	return errors.Join(errs...)
}
