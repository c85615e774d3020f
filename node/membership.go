package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"muster/consensus"
	"muster/node/agent/checkpoint"
	"muster/node/config"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/trial"
	"muster/node/membership"
	"muster/node/migrate"
	"muster/node/network"
	"muster/node/replacement"
	"muster/node/tlscert"
	"muster/node/users"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/p2p/identity"
	"muster/p2p/join"
)

// ErrLeftCluster is returned by Run when the node has left its cluster.
var ErrLeftCluster = membership.ErrLeft

// Init creates a cluster whose first member is the node in cfg.Dir, and returns the join token for other nodes.
// cfg.AdvertiseName becomes the cluster's DNS name.
func Init(cfg config.Config, cluster string) (identity.Token, error) {
	f, err := identity.Init(cfg.IdentityDir(), identity.InitConfig{Cluster: cluster, Name: cfg.Name})
	if err != nil {
		return identity.Token{}, err
	}
	token := identity.NewToken(f.CACertificate, f.Secret, cfg.TokenAddresses())
	return token, bootstrap(cfg, f, token, users.RootIssuedOp(registry.TokenID(f.SecretHash)))
}

// SecuredCluster holds the credentials of a new secured cluster.
type SecuredCluster struct {
	WorkerToken identity.Token
	Admin       users.IssuedToken
	CA          *tlscert.CA // signs the certificates of the nodes' APIs
}

// InitSecured is like Init, but creates a secured cluster with one admin.
func InitSecured(cfg config.Config, cluster, adminName string) (c SecuredCluster, err error) {
	addAdmin, token, err := users.FirstAdmin(adminName)
	if err != nil {
		return c, fmt.Errorf("admin %w", err)
	}
	f, err := identity.Init(cfg.IdentityDir(), identity.InitConfig{Cluster: cluster, Name: cfg.Name, Secured: true})
	if err != nil {
		return c, err
	}
	ops, secret := membership.ReplaceFoundingToken(f.SecretHash)
	c = SecuredCluster{WorkerToken: identity.NewToken(f.CACertificate, secret, cfg.TokenAddresses()), Admin: token}
	if c.CA, err = new(tlscert.CACache).Get(f.Name, 0, f.CAKey); err != nil {
		return c, err
	}
	issuer := users.RootIssuedOp(registry.TokenID(identity.HashSecret(secret)))
	return c, bootstrap(cfg, f, c.WorkerToken, append(ops, issuer, addAdmin, registry.SecureOp())...)
}

// bootstrap writes the first replicated state of a new cluster, whose first join token is token.
func bootstrap(cfg config.Config, f *identity.InitResult, token identity.Token, more ...*registry.Op) error {
	addresses, err := membership.TokenAddressesOp(token)
	if err != nil {
		return err
	}
	more = append(more, addresses, registry.RaiseFormatOp(gate.Current))
	if cfg.AdvertiseName != "" {
		name, err := nodesettings.NameClusterOp(cfg.AdvertiseName)
		if err != nil {
			return err
		}
		more = append(more, name)
	}

	q, err := consensus.New(consensus.Config{Node: string(f.Peer), Dir: cfg.QuorumDir()}, consensus.Transport{Dial: noDial, Listener: noListener{}})
	if err != nil {
		return fmt.Errorf("bootstrap the quorum: %w", err)
	}
	ops := []*registry.Op{initClusterOp(f, cfg.Region), membership.AdmitMember(f.Peer, cfg.Name, nil)}
	if err := q.Bootstrap(append(ops, more...)...); err != nil {
		return fmt.Errorf("bootstrap the quorum: %w", err)
	}
	return nil
}

func initClusterOp(f *identity.InitResult, region string) *registry.Op {
	op := &registry.InitCluster{
		ClusterId: new(f.ClusterID), Name: new(f.Name),
		CaCertificate: f.CACertificate, CaKey: f.CAKey, JoinSecretHash: f.SecretHash,
	}
	if region != "" {
		op.HomeRegion = new(region)
	}
	return &registry.Op{Op: &registry.Op_InitCluster{InitCluster: op}}
}

// noDial and noListener are a stub transport, used to bootstrap the Raft state without running Raft.
func noDial(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }

type noListener struct{}

func (noListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (noListener) Close() error              { return nil }
func (noListener) Addr() net.Addr            { return &net.IPAddr{} }

// Joined describes a successful join.
type Joined struct {
	Namesakes []join.NameConflict // existing members that have the same name as the new node
	ViaProxy  bool                // the node needed the HTTP proxy
}

// Join makes the node in cfg.Dir a member of the cluster that issued token.
func Join(ctx context.Context, cfg config.Config, token string) (Joined, error) {
	return JoinAndSave(ctx, cfg, token, func(Joined) error { return nil })
}

// JoinAndSave is like Join, but calls save before it stores the membership. A crash therefore cannot leave a member
// without the data that save writes.
func JoinAndSave(ctx context.Context, cfg config.Config, token string, save func(Joined) error) (joined Joined, err error) {
	var timeout time.Duration
	if t, err := identity.ParseToken(token); err == nil && t.Name != "" { // join.Join reports an invalid token
		timeout = 2 * replacement.GracePeriod
	}
	collect := func(n join.NameConflict) { joined.Namesakes = append(joined.Namesakes, n) }
	err = join.Join(ctx, cfg.IdentityDir(), token, join.Config{
		Name: cfg.Name, NoMDNS: cfg.NoMDNS, OnNameConflict: collect, Role: cfg.Role, Timeout: timeout,
		BeforeInstall: func() error {
			if err := checkpoint.ResetTerm(checkpoint.Dir(cfg.AgentDir())); err != nil {
				return err
			}
			if err := migrate.MarkNewMember(cfg); err != nil {
				return err
			}
			return save(joined)
		},
		Releases:    migrate.ReleaseRule(),
		OnProxyUsed: func() { joined.ViaProxy = true },
	})
	return joined, err
}

// RediscoverMembers uses the addresses in a join token to find the other members again. The node in cfg.Dir must
// already be a member of the token's cluster. RediscoverMembers stores the new addresses and returns the number of
// members found.
func RediscoverMembers(ctx context.Context, cfg config.Config, token string) (int, error) {
	return join.RediscoverMembers(ctx, cfg.IdentityDir(), token, join.Config{
		Name: cfg.Name, NoMDNS: cfg.NoMDNS, Releases: migrate.ReleaseRule(),
	})
}

// Membership returns the membership certificate stored in the node's directory. It returns identity.ErrNoIdentity if
// the node has not joined a cluster.
func Membership(cfg config.Config) (identity.Certificate, error) {
	return identity.LoadCertificate(cfg.IdentityDir())
}

// DeleteIdentity deletes the identity, the Raft log, the users and the network state of the stopped node in cfg.Dir,
// and stops its tunnel, ingress and published ports. That identity can never be a member again.
func DeleteIdentity(cfg config.Config) error {
	if err := errors.Join(network.DeleteState(context.Background(), cfg.ClusterNetworkDir()), os.RemoveAll(cfg.QuorumDir()),
		users.DeleteReplica(cfg.UsersFile()), os.RemoveAll(cfg.AuditQueueFile()), trial.Reset(cfg.Dir)); err != nil {
		return err
	}
	return os.RemoveAll(cfg.IdentityDir()) // last, so that the next join repeats an incomplete deletion
}
