package config

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"muster/isolate"
	"muster/isolate/fetch"
	"muster/isolate/logs"
	"muster/node/agent/limitation"
	"muster/node/agent/outputs"
	"muster/node/agent/sandbox"
	"muster/offers/mesos"
)

// Files holds the settings for fetching, rotating and garbage-collecting the files of tasks.
type Files struct {
	_              struct{}      `section:"Task files and disk usage"`
	CacheSize      string        `key:"fetcher_cache_size" kind:"size" default:"2GB" example:"2GB" help:"maximum size of the cache for fetched URIs, such as {}; 0B disables the cache"`
	CacheDir       string        `key:"fetcher_cache_dir" kind:"dir" unset:"the fetch subdirectory of dir" help:"directory of the cache for fetched URIs"`
	FetchStall     time.Duration `key:"fetcher_stall_timeout" default:"1m" help:"abort a download that receives no data for this long"`
	FrameworksHome string        `key:"frameworks_home" kind:"dir" unset:"none" help:"base directory for URIs that are relative paths"`

	// Log rotation settings. A task can override them with environment variables such as
	// CONTAINER_LOGGER_MAX_STDOUT_SIZE.
	MaxStdout             string        `key:"max_stdout_size" kind:"size" default:"10MB" example:"10MB" help:"size at which a task's stdout is rotated to stdout.1, such as {}; 0B disables rotation"`
	MaxStderr             string        `key:"max_stderr_size" kind:"size" default:"10MB" help:"size at which a task's stderr is rotated to stderr.1; 0B disables rotation"`
	StdoutOptions         string        `key:"logrotate_stdout_options" default:"rotate 9" help:"number of rotated stdout files to keep, in logrotate syntax"`
	StderrOptions         string        `key:"logrotate_stderr_options" default:"rotate 9" help:"number of rotated stderr files to keep, in logrotate syntax"`
	GCDelay               time.Duration `key:"gc_delay" default:"168h" zero:"1ns" help:"maximum time to keep the sandboxes of finished tasks; they are deleted sooner as the disk fills up"`
	GCHeadroom            string        `key:"gc_disk_headroom" default:"0.1" help:"fraction of the disk to keep free; sandboxes are kept for gc_delay × max(0, 1 - headroom - usage)"`
	DiskInterval          time.Duration `key:"disk_watch_interval" default:"1m" help:"how often disk usage is checked for sandbox garbage collection"`
	EnforceDisk           bool          `key:"enforce_container_disk_quota" help:"enforce disk allocations: writes fail on XFS and ext4 with prjquota; on other file systems the container is killed"`
	KillDisk              bool          `key:"xfs_kill_containers" help:"with enforce_container_disk_quota, kill containers that exceed their disk allocation even if the file system could reject the writes"`
	DiskReserve           string        `key:"disk_reserve" default:"0.05" help:"fraction of the disk that must stay free; below it, the container that most exceeds its disk allocation is killed; 0 disables this"`
	ContainerDiskInterval time.Duration `key:"container_disk_watch_interval" unset:"15s" help:"how often the disk usage of sandboxes and volumes is measured; if set, it is measured even without enforce_container_disk_quota"`
}

// FetcherConfig returns the configuration of the fetcher.
func (c Config) FetcherConfig() (fetch.Config, error) {
	// These host directories are hidden from containers, so the fetcher must not read them on a task's behalf. They
	// hold the sockets, keys and shared memory of system services. In addition, reading a kernel pseudo-file can block
	// forever.
	hidden := append(c.HiddenPaths(), "/run", "/dev", "/sys")
	out := fetch.Config{Dir: c.CacheDir, Stall: c.FetchStall, Home: c.FrameworksHome, Hidden: hidden, Quota: c.EnforceDisk}
	if out.Dir == "" {
		out.Dir = filepath.Join(c.Dir, "fetch")
	}
	var err error
	if out.CacheSize, err = mesos.ParseBytes(c.CacheSize); err != nil {
		return out, fmt.Errorf("%w: fetcher_cache_size: %w", ErrConfig, err)
	}
	for name, dir := range map[string]*string{"fetcher_cache_dir": &out.Dir, "frameworks_home": &out.Home} {
		if *dir == "" {
			continue
		}
		if *dir, err = filepath.Abs(*dir); err != nil {
			return out, fmt.Errorf("%w: %s: %w", ErrConfig, name, err)
		}
	}
	return out, nil
}

// LogRules returns the rotation limits for container output.
func (c Config) LogRules() (outputs.Rules, error) {
	limit := func(kind, size, options string) (logs.Limit, error) {
		l, err := logs.Default().WithOverrides(size, "")
		if err != nil {
			return l, fmt.Errorf("%w: max_%s_size: %w", ErrConfig, kind, err)
		}
		if l, err = l.WithOverrides("", options); err != nil {
			return l, fmt.Errorf("%w: logrotate_%s_options: %w", ErrConfig, kind, err)
		}
		return l, nil
	}
	var out outputs.Rules
	var err error
	if out.Stdout, err = limit("stdout", c.MaxStdout, c.StdoutOptions); err != nil {
		return out, err
	}
	out.Stderr, err = limit("stderr", c.MaxStderr, c.StderrOptions)
	return out, err
}

// SandboxGC returns the garbage collection rules for sandboxes.
func (c Config) SandboxGC() (sandbox.GCConfig, error) {
	headroom, err := parseFraction("gc_disk_headroom", c.GCHeadroom)
	return sandbox.GCConfig{Delay: c.GCDelay, Interval: c.DiskInterval, Headroom: headroom}, err
}

// DiskRules returns the rules that limit the disk usage of tasks.
func (c Config) DiskRules() (limitation.DiskRules, error) {
	reserve, err := parseFraction("disk_reserve", c.DiskReserve)
	return limitation.DiskRules{Enforce: c.EnforceDisk, Kill: c.KillDisk, Interval: c.ContainerDiskInterval, Reserve: reserve, Scratch: func(id isolate.ID) []string {
		return []string{isolate.TmpDir(c.ContainerDir(), id), isolate.ScratchDir(c.ImageDir(), id)}
	}}, err
}

// parseFraction parses a number between 0 and 1. It returns nil for "".
func parseFraction(name, text string) (*float64, error) {
	if text == "" {
		return nil, nil
	}
	part, err := strconv.ParseFloat(text, 64)
	if err != nil || !(part >= 0 && part <= 1) {
		return nil, fmt.Errorf("%w: %s: %q is not between 0 and 1", ErrConfig, name, text)
	}
	return &part, nil
}
