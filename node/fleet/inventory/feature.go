package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/api/nodetable"
	"muster/node/feature"
	"muster/node/fleet/selector"
	"muster/node/replacement"
	"muster/offers/extension/pool"
	"muster/offers/registry"
)

const (
	reportPath      = "/muster/v1/inventory/report"
	maxText         = 256 // bytes in each text of a report
	servicesTimeout = 2 * time.Second
	maxCacheAge     = 2 * time.Second
)

// Config connects the feature to the daemon. All fields are required.
type Config struct {
	Terms    *feature.Terms
	Client   feature.Client
	Term     func() uint64                                                 // the leader's term, or 0 without a leader
	Machine  func() nodetable.Machine                                      // describes this node
	Services func(context.Context) (map[string][]nodetable.Service, error) // called only on the leader
	Log      *slog.Logger
}

// Feature reports this node's facts, and stores those of all nodes while it leads.
type Feature struct {
	cfg     Config
	table   *feature.Table[nodetable.Machine] // by peer ID
	perNode feature.MemberLimit

	mu     sync.Mutex // held while facts are collected, so that concurrent readers share the result
	cached *nodetable.Facts
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{
		cfg: cfg, table: feature.NewTable[nodetable.Machine](cfg.Terms, "inventory"),
		perNode: feature.MemberLimit{Interval: time.Minute, Burst: 10},
	}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "POST " + reportPath, Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		Audit: feature.AuditNever, Handle: feature.JSONBody(func(r *http.Request, m nodetable.Machine) (any, error) {
			return struct{}{}, f.store(r.Context(), feature.SenderOf(r).Peer, m)
		}),
	}}
}

func (f *Feature) store(ctx context.Context, peer string, m nodetable.Machine) error {
	if max(len(m.Version), len(m.OS)) > maxText || m.Disk.Used < 0 || m.Disk.Used > m.Disk.Size {
		return feature.Errorf(http.StatusBadRequest, "the report has an oversized text or an invalid disk usage")
	}
	if err := f.perNode.Allow(peer); err != nil {
		return err
	}
	return f.table.UpdateRecord(ctx, peer, func(stored *nodetable.Machine) {
		if differs(*stored, m) {
			*stored = m
		}
	})
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature. It deletes the records of removed members.
func (f *Feature) Lead(t *feature.Term) {
	t.Go(func(ctx context.Context) {
		for backoff.Sleep(ctx, time.Hour) {
			if err := f.table.Update(ctx, f.deleteRemoved); err != nil {
				f.cfg.Log.Warn("failed to delete removed nodes from the inventory", "err", err)
			}
		}
	})
}

func (f *Feature) deleteRemoved(tx *feature.Tx[nodetable.Machine]) error {
	members := f.listMembers(nil)
	for peer := range tx.Encoded() {
		if _, ok := members[peer]; !ok {
			tx.Delete(peer)
		}
	}
	return nil
}

func (f *Feature) listMembers(machines map[string]nodetable.Machine) map[string]nodetable.Member {
	members := make(map[string]nodetable.Member, len(machines))
	f.cfg.Terms.Read(func(s *registry.State) {
		replaced, outOfService := replacement.Predecessors(s), map[string]string{}
		for _, a := range s.SharedAgents() {
			if a.GetDeactivated() && a.GetStatus() != registry.Agent_GONE {
				outOfService[a.GetPeerId()] = nodetable.OutOfService(a.GetDrainInfo(), true)
			}
		}
		for _, m := range s.Members() {
			peer, a := m.GetPeerId(), m.GetAssignment()
			node := selector.Node{
				Peer: peer, Name: s.MemberName(peer), Pool: cmp.Or(a.GetPool(), pool.Default), Labels: a.GetLabels(),
				Predecessors: replaced[peer],
			}
			members[peer] = nodetable.Member{
				Machine: machines[peer], Pool: node.Pool, Labels: node.Labels, OutOfService: outOfService[peer],
				Matches: func(s nodetable.Selector) bool {
					return selector.Selector{Nodes: s.Nodes, Pools: s.Pools, Labels: s.Labels}.Matches(node)
				},
			}
		}
	})
	return members
}

// Facts returns recent facts. They are cached in proportion to their cost, so those of a small cluster are current.
func (f *Feature) Facts(ctx context.Context) *nodetable.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.cached == nil {
		began := time.Now()
		f.cached = f.collect(context.WithoutCancel(ctx))
		time.AfterFunc(min(50*time.Since(began), maxCacheAge), func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.cached = nil
		})
	}
	return f.cached
}

func (f *Feature) collect(ctx context.Context) *nodetable.Facts {
	machines, err := f.table.List()
	if err != nil {
		return &nodetable.Facts{Err: err}
	}
	facts := &nodetable.Facts{Members: f.listMembers(machines)}
	switch {
	case !f.cfg.Terms.Current().Ended():
		ctx, cancel := context.WithTimeout(ctx, servicesTimeout)
		defer cancel()
		facts.Services, err = f.cfg.Services(ctx)
	case f.cfg.Term() == 0:
		err = feature.ErrNoLeader
	default:
		err = errors.New("the leader is starting")
	}
	if err != nil {
		facts.Err = fmt.Errorf("the health of services is unknown: %w", err)
	}
	return facts
}
