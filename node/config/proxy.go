package config

import (
	"errors"
	"fmt"
	"net/url"
	"os"
)

func (c Config) checkProxy() error {
	u, err := url.Parse(c.HTTPProxy)
	if c.HTTPProxy == "" || err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" {
		return nil
	}
	// The value is not shown, because it may contain a password.
	return fmt.Errorf("%w: http_proxy: must have the form http://[USER:PASSWORD@]HOST:PORT, "+
		"with special characters percent-encoded", ErrConfig)
}

// ExportProxy puts the proxy settings into this process's environment, where the mesh and all HTTP clients look for
// them. It must be called before the first connection.
func (c Config) ExportProxy() (err error) {
	if c.HTTPProxy != "" {
		err = errors.Join(os.Setenv("HTTPS_PROXY", c.HTTPProxy), os.Setenv("HTTP_PROXY", c.HTTPProxy))
	}
	if c.NoProxy != "" {
		err = errors.Join(err, os.Setenv("NO_PROXY", c.NoProxy))
	}
	return err
}
