package accesslogapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strings"

	"muster/node/api/files"
	"muster/node/api/logsource"
	"muster/node/feature"
	"muster/node/network/ingress/accesslog"
	"muster/offers/acl"
)

// Config connects the routes to their node.
type Config struct {
	Dir   string // see accesslog.Dir
	ACLs  *acl.Rules
	Nodes func(context.Context) []logsource.AccessNode // lists the cluster's ingress nodes
}

type server struct {
	Config
	reading chan struct{} // held during a read, so that readers take at most one CPU from the proxy
}

// Routes declares the routes that list the ingress nodes and read a log on one of them. Neither needs a leader.
func Routes(cfg Config) []feature.Route {
	s := &server{Config: cfg, reading: make(chan struct{}, 1)}
	return []feature.Route{
		{
			Pattern: "GET " + logsource.AccessNodesPath, Handle: feature.JSON(s.listNodes), At: feature.OnReceiver,
			Audience: feature.Everyone, Authorize: s.authorize,
		},
		{
			Pattern: "GET " + logsource.AccessPath, Handle: feature.JSON(s.readPage), At: feature.OnNamedNode,
			Audience: feature.Everyone, Authorize: s.authorize, Forwarders: feature.AnyMember,
			NewReport: func() any { return new(logsource.Page) },
		},
	}
}

// authorize applies the rules for the output of a service's tasks.
func (s *server) authorize(r *http.Request, principal string) error {
	if service := r.URL.Query().Get("service"); service != "" {
		if err := s.ACLs.AuthorizeGroup(principal, service); err != nil {
			return err
		}
	}
	return s.ACLs.Authorize(principal, acl.AccessSandboxes)
}

func (s *server) listNodes(r *http.Request) (any, error) {
	return logsource.AccessNodes{Nodes: append([]logsource.AccessNode{}, s.Nodes(r.Context())...)}, nil
}

func (s *server) readPage(r *http.Request) (any, error) {
	query := r.URL.Query()
	service := query.Get("service")
	if !path.IsAbs(service) || path.Clean(service) != service || strings.ContainsRune(service, 0) {
		return nil, feature.Errorf(http.StatusBadRequest, "service is %.40q: use an ID such as /shop/web", service)
	}
	selection, err := logsource.ParseSelection(query)
	if err != nil {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}

	select {
	case s.reading <- struct{}{}:
		defer func() { <-s.reading }()
	case <-r.Context().Done():
		return nil, context.Cause(r.Context())
	}

	var pattern *regexp.Regexp
	if selection.Grep != "" {
		pattern, err = files.CompilePattern(selection.Grep)
		if err != nil {
			return nil, feature.Errorf(http.StatusBadRequest, "grep is %.40q: %v", selection.Grep, err)
		}
	}
	page, err := accesslog.Read(s.Dir, service, selection, pattern)
	if errors.Is(err, accesslog.ErrCursor) {
		return nil, feature.WithDefaultStatus(err, http.StatusBadRequest)
	}
	if err != nil {
		err = fmt.Errorf("failed to read the access log of %s: %w", service, err)
		return nil, feature.WithDefaultStatus(err, http.StatusInternalServerError)
	}
	return page, nil
}
