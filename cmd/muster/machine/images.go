package machine

import (
	"fmt"
	"log/slog"
	"strings"

	"muster/isolate/image"
	"muster/isolate/secret"
	"muster/node/config"
)

func openImages(cfg config.Config, log *slog.Logger) (*image.Store, error) {
	gc, err := image.ParseGC(cfg.Images.GC)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", config.ErrConfig, err)
	}
	c := image.Config{
		Dir: cfg.ImageDir(), Registry: cfg.Images.Registry, Auth: cfg.Images.Auth, StallTimeout: cfg.FetchStall, GC: gc, Privileged: cfg.Privileged,
		Secrets: secret.Dir(cfg.SecretDir),
	}
	if c.PrivilegedRoles, err = cfg.RolesWithPrivilege(); err != nil {
		return nil, err
	}
	for _, host := range strings.FieldsFunc(cfg.Insecure, func(r rune) bool { return r == ',' || r == ' ' }) {
		if strings.Contains(host, "/") {
			return nil, fmt.Errorf("%w: insecure_registries: %q is not host[:port]", config.ErrConfig, host)
		}
		c.Insecure = append(c.Insecure, host)
	}
	return image.Open(c, log)
}
