package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
)

// hostQuery is a request on a host's standard input. The host writes a hostStatus to its standard output.
type hostQuery struct {
	Memory bool             // measure the memory, which takes a garbage collection
	Faults map[string]fault // by worker; unless it is nil, it replaces all faults
	Crash  string           // the containers with this command exit
}

type hostStatus struct {
	Networked int                 // workers whose kernel has an address in the cluster network
	Memory    uint64              // bytes of live heap and of stacks, without those of the empty host
	Commands  map[string][]string // of the running containers by worker, if the query has Faults
	Files     map[string][]string // the content of their mounted secrets and configs, likewise
}

func liveMemory() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc + stats.StackInuse
}

// serveQueries returns when the driver has exited.
func serveQueries(in *json.Decoder, out *json.Encoder, workers []*worker, baseline uint64) error {
	for {
		var query hostQuery
		if err := in.Decode(&query); err != nil {
			return err
		}
		status := hostStatus{Commands: map[string][]string{}, Files: map[string][]string{}}
		for _, w := range workers {
			if query.Faults != nil {
				status.Commands[w.name] = w.applyFault(query.Faults[w.name])
				status.Files[w.name] = w.mountedFiles()
			}
			if query.Crash != "" {
				w.crash(func(command string) bool { return command == query.Crash })
			}
			if w.kernel.Status().Address.IsValid() {
				status.Networked++
			}
		}
		if query.Memory {
			status.Memory = liveMemory() - baseline
		}
		if err := out.Encode(status); err != nil {
			return err
		}
	}
}

func (h *host) query(query hostQuery) (status hostStatus, err error) {
	if err = h.in.Encode(query); err == nil {
		err = h.out.Decode(&status)
	}
	if err != nil {
		return status, fmt.Errorf("query a host: %w", err)
	}
	return status, nil
}

// queryHosts returns the sum over all hosts.
func (r *rig) queryHosts(query hostQuery) (sum hostStatus, err error) {
	sum.Commands = map[string][]string{}
	sum.Files = map[string][]string{}
	for _, h := range r.hosts {
		status, err := h.query(query)
		if err != nil {
			return sum, errors.Join(err, r.checkHosts())
		}
		sum.Networked += status.Networked
		maps.Copy(sum.Commands, status.Commands)
		maps.Copy(sum.Files, status.Files)
		sum.Memory += status.Memory
	}
	return sum, nil
}

func (r *rig) checkNetworked() error {
	status, err := r.queryHosts(hostQuery{})
	if err == nil && status.Networked < r.opts.nodes {
		err = fmt.Errorf("%d of %d workers have a cluster address", status.Networked, r.opts.nodes)
	}
	return err
}
