package config

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/isolate/volume"
	"muster/node/config/setting"
	"muster/node/tlscert"
	"muster/offers/registry"
	"muster/offers/resource"
)

// WithDefaults returns c with defaults applied to all unset settings. It returns an error that names the setting if one
// is invalid.
func (c Config) WithDefaults() (Config, error) {
	if err := setting.ApplyDefaults(&c, Settings()); err != nil {
		return c, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	for _, s := range Settings() {
		if d, ok := s.Value(&c).(time.Duration); ok && d < 0 {
			return c, fmt.Errorf("%w: %s: %v is negative", ErrConfig, s.Key, d)
		}
	}
	host, err := os.Hostname()
	if err != nil {
		return c, fmt.Errorf("%w: get hostname: %w", ErrConfig, err)
	}
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return c, fmt.Errorf("%w: dir: %w", ErrConfig, err)
	}
	c.Name = cmp.Or(c.Name, host)
	c.Hostname = cmp.Or(c.Hostname, host)
	if _, err := netip.ParseAddr(c.Listen); err != nil {
		return c, fmt.Errorf("%w: listen: %q is not an IP address", ErrConfig, c.Listen)
	}
	if c.MeshPort < 1 || c.MeshPort > 65535 {
		return c, fmt.Errorf("%w: mesh_port: %d is not a port", ErrConfig, c.MeshPort)
	}
	for name, list := range map[string]string{"cpuset_cpus": c.CPUs, "cpuset_mems": c.Mems} {
		if _, err := c.ParseCPUSet(name, list); err != nil {
			return c, fmt.Errorf("%w: %w", ErrConfig, err)
		}
	}
	c.AdvertisePort = cmp.Or(c.AdvertisePort, c.MeshPort)
	for name, addr := range map[string]string{"api": c.API, "agent_api": c.AgentAPI} {
		ap, err := netip.ParseAddrPort(addr)
		if err != nil {
			return c, fmt.Errorf("%w: %s: %q is not ip:port", ErrConfig, name, addr)
		}
		if !ap.Addr().IsLoopback() && c.Secrets == "" {
			c.RequireAuth = true // also before the node has learned the users, and after the last one is removed
		}
	}
	if c.ExecutorReregistration > maxReregistration {
		return c, fmt.Errorf("%w: executor_reregistration_timeout: %v exceeds the maximum of %v", ErrConfig, c.ExecutorReregistration, maxReregistration)
	}
	if c.Record != "" {
		if c.Record, err = filepath.Abs(c.Record); err != nil {
			return c, fmt.Errorf("%w: record: %w", ErrConfig, err)
		}
	}
	if c.JoinToken != "" && c.JoinTokenFile != "" {
		return c, fmt.Errorf("%w: join_token and join_token_file: set only one of them", ErrConfig)
	}
	if c.LostVolumes != "" && c.LostVolumes != "wait" && c.LostVolumes != ReplaceLostVolumes {
		return c, fmt.Errorf("%w: lost_volumes: %q must be wait or replace", ErrConfig, c.LostVolumes)
	}
	if c.RecordLimit < 0 {
		return c, fmt.Errorf("%w: record_limit: %d is negative", ErrConfig, c.RecordLimit)
	}
	if !registry.ValidRole(c.Role) {
		return c, fmt.Errorf("%w: role: %q must be any, voter, worker or gateway", ErrConfig, c.Role)
	}
	if c.Voters < 1 || c.Voters > MaxVoters || c.Voters%2 == 0 {
		return c, fmt.Errorf("%w: voters: %d must be an odd number no greater than %d", ErrConfig, c.Voters, MaxVoters)
	}
	if _, err := volume.New(c.VolumeConfig()); err != nil {
		return c, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err := c.checkClusterNetwork(); err != nil {
		return c, err
	}
	return c, cmp.Or(
		c.checkResources(), c.checkAttributes(), c.checkLocks(), c.checkAddresses(), c.checkTLS(), c.checkIngress(),
		errorOf(c.NameServer()), errorOf(c.ContainerEnvironment()), errorOf(c.FetcherConfig()), errorOf(c.LogRules()), errorOf(c.DiskRules()), errorOf(c.PortRules()), errorOf(c.SandboxGC()),
		errorOf(c.OversubscriptionConfig()), errorOf(c.MasterConfig()), errorOf(c.RolesWithPrivilege()),
		errorOf(c.RequestableDevices()), errorOf(c.TrustedReleaseKeys()), errorOf(c.AllowedUIDs()),
	)
}

// errorOf discards a result and returns only the error.
func errorOf[T any](_ T, err error) error { return err }

// ReplaceLostVolumes is the value of lost_volumes with which an instance without protection starts empty.
const ReplaceLostVolumes = "replace"

// MaxVoters is the maximum number of voters that a leadership announcement can list.
const MaxVoters = 15

// maxReregistration is the longest time that a restarted daemon may wait for its executors. Mesos:
// src/slave/constants.hpp, MAX_EXECUTOR_REREGISTRATION_TIMEOUT.
const maxReregistration = 15 * time.Second

// misspelt maps common misspellings of the standard resource names to the correct names.
var misspelt = map[string]string{
	"cpu": "cpus", "core": "cpus", "cores": "cpus", "memory": "mem", "ram": "mem", "disks": "disk", "gpu": "gpus", "port": "ports",
	"cpus": "cpus", "mem": "mem", "disk": "disk", "gpus": "gpus", "ports": "ports",
}

// checkResources validates the resources setting. It rejects misspelled standard names, which would otherwise be
// offered as additional custom resources.
func (c Config) checkResources() error {
	set, err := resource.Parse(c.Resources)
	if err != nil {
		return fmt.Errorf("%w: resources: %w", ErrConfig, err)
	}
	for _, name := range set.Names() {
		if meant := misspelt[strings.ToLower(name)]; meant != "" && meant != name {
			return fmt.Errorf("%w: resources: %q: did you mean %s?", ErrConfig, name, meant)
		}
	}
	for _, r := range set.Ranges("ports") {
		if r.End > math.MaxUint16 {
			return fmt.Errorf("%w: resources: ports:[%d-%d]: the highest valid port is %d", ErrConfig, r.Begin, r.End, math.MaxUint16)
		}
	}
	return nil
}

func (c Config) checkTLS() error {
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return fmt.Errorf("%w: tls_cert and tls_key: both must be set together", ErrConfig)
	}
	names := c.ExtraTLSNames()
	switch {
	case len(names) > 0 && c.TLSCert != "":
		return fmt.Errorf("%w: tls_names: cannot be used with tls_cert, because it applies only to certificates that the cluster issues", ErrConfig)
	case len(names) > maxTLSNames:
		return fmt.Errorf("%w: tls_names: %d names, at most %d are allowed", ErrConfig, len(names), maxTLSNames)
	}
	for _, name := range names {
		if len(tlscert.ValidNames([]string{name})) == 0 {
			return fmt.Errorf("%w: tls_names: %q is neither a host name nor an IP address", ErrConfig, name)
		}
	}
	return nil
}

// maxTLSNames is the maximum number of entries in tls_names. It leaves space in the certificate for the node's own
// names and addresses.
const maxTLSNames = 32

// ExtraTLSNames returns the entries of tls_names.
func (c Config) ExtraTLSNames() []string {
	return strings.FieldsFunc(c.TLSNames, func(r rune) bool { return r == ',' || r == ' ' })
}
