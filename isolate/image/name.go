package image

import (
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"muster/isolate"
)

// parse parses an image name as `docker pull` does. If the name has no registry, the image comes from the configured
// default source.
func (o origin) parse(text string, insecure []string) (name.Reference, error) {
	if strings.HasPrefix(text, "/") || strings.HasPrefix(text, ".") {
		return nil, fmt.Errorf("%w: image name %q is a path: set docker_registry to the image directory and use a name relative to it", isolate.ErrStart, text)
	}
	var options []name.Option
	if o.registry != "" {
		options = append(options, name.WithDefaultRegistry(o.registry))
	}
	ref, err := name.ParseReference(text, options...)
	if err != nil {
		return nil, fmt.Errorf("%w: image name %q: want [registry/]repository[:tag|@digest]: %w", isolate.ErrStart, text, err)
	}
	host := ref.Context().RegistryStr()
	if strings.Trim(host, ".:") == "" {
		return nil, fmt.Errorf("%w: image name %q: %q is not a valid registry", isolate.ErrStart, text, host)
	}
	if slices.Contains(insecure, host) || isLoopback(host) || o.insecure && host == o.registry {
		if ref, err = name.ParseReference(text, append(options, name.Insecure)...); err != nil {
			return nil, err
		}
	}
	if o.prefix != "" && !hasRegistry(text) {
		return withRepository(ref, o.prefix, ref.Context().RepositoryStr()), nil
	}
	return ref, nil
}

// withRepository returns the tag or digest of ref in another repository of the same registry.
func withRepository(ref name.Reference, elements ...string) name.Reference {
	repository := ref.Context().Repo(elements...)
	if digest, ok := ref.(name.Digest); ok {
		return repository.Digest(digest.DigestStr())
	}
	return repository.Tag(ref.Identifier())
}

// libraryName returns "library/NAME" for a one-word image name without a registry, and nil for any other name. Docker
// Hub and its mirrors store such images under library/, whereas a private registry may use the plain name.
func (o origin) libraryName(text string, ref name.Reference) name.Reference {
	if o.registry == "" || strings.Contains(text, "/") {
		return nil
	}
	return withRepository(ref, o.prefix, "library", path.Base(ref.Context().RepositoryStr()))
}

// isLocal reports whether the named image is read from the configured local directory. That is possible only for names
// without a registry.
func (o origin) isLocal(text string) bool { return o.dir != "" && !hasRegistry(text) }

// hasRegistry reports whether an image name begins with the host of a registry.
func hasRegistry(text string) bool {
	first, _, slash := strings.Cut(text, "/")
	return slash && (strings.ContainsAny(first, ".:") || first == "localhost")
}

// isLoopback reports whether a registry is on a loopback address, where no other machine can impersonate it.
func isLoopback(hostPort string) bool {
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		host = strings.Trim(hostPort, "[]")
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
