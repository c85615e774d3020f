package leadersim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/node/api/browse"
	"muster/node/feature/featuretest"
	"muster/node/images"
	"muster/node/network"
	"muster/node/problems"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers"
	"muster/offers/acl"
	"muster/offers/registry"
)

const keptImages = 10 // as with `muster image push --keep`

// features holds the parts of the leader that read the clock, and write through a feature.Term.
type features struct {
	ctx     context.Context
	log     *directLog
	users   *users.Store
	audit   *audit.Log
	images  *images.Catalog
	tracker problems.Tracker

	joinToken string // the ID of the token for temporary nodes
}

// directLog is a feature.Log that commits immediately.
type directLog struct {
	state     *registry.State
	committed []*registry.Op // not yet reported to the rest of the leader
}

func (l *directLog) Read(f func(*registry.State)) { f(l.state) }

func (l *directLog) Propose(op *registry.Op, done func(error)) {
	l.committed = append(l.committed, op)
	done(l.state.Apply(op))
}

// openPolicy is a users.Policy that allows everything.
type openPolicy struct{}

func (openPolicy) InFile(string) bool                     { return false }
func (openPolicy) CheckFirst(context.Context, bool) error { return nil }

func (y *year) startFeatures(t *testing.T) {
	log := &directLog{state: y.state}
	terms := featuretest.Leading(t, log)
	y.features = &features{
		ctx: t.Context(), log: log, users: users.NewStore(terms, openPolicy{}), audit: audit.NewLog(terms),
		images: images.NewCatalog(terms, nil, slog.New(slog.DiscardHandler)),
	}
	y.call(func() error {
		_, err := y.users.Add(y.ctx, users.AddRequest{Name: "admin", Role: acl.Admin})
		return err
	})
}

// call runs a request to the features at the simulated time, and reports its writes to the rest of the leader.
func (y *year) call(request func() error) {
	time.Sleep(time.Until(y.now)) // advances the virtual clock
	y.charge(&y.cost.Master, func() { y.check(request()) })
	changesUsers := func(e *registry.Entry) bool { return e.GetStore() == acl.UsersStore }
	for _, op := range y.log.committed {
		y.cost.StoredBytes += proto.Size(op)
		y.leader.network.observe(func(b *network.Builder) { b.ObserveCommit(op) })
		if slices.ContainsFunc(op.UpdatedEntries(), changesUsers) {
			y.leader.input(offers.Committed{Op: op})
			y.traffic["users"] += len(users.Encode(y.state.Entries(acl.UsersStore))) // every node fetches all of them
		}
	}
	y.log.committed = nil
}

// renewTokens creates an API token and a join token that outlast the month by a day.
func (y *year) renewTokens() {
	lifetime := time.Duration(y.monthDays+1) * day
	y.call(func() error {
		_, err := y.users.CreateToken(y.ctx, "admin", users.TokenRequest{TTLSeconds: lifetime.Seconds()})
		return err
	})
	hash := sha256.Sum256(y.newUUID())
	token := &registry.Token{
		Id: new(registry.TokenID(hash[:])), SecretHash: hash[:], Role: new(registry.RoleWorker),
		Created: new(y.now.UnixNano()), Expires: new(y.now.Add(lifetime).UnixNano()),
		Assignment: &registry.Assignment{RemoveAfter: new(reregisterTimeout.Seconds())},
	}
	y.joinToken = token.GetId()
	y.call(func() error {
		return y.users.Issue(y.ctx, users.Caller{Name: "admin"}, users.IssueRequest{
			Kind: users.JoinToken, ID: y.joinToken, Create: func(float64) error {
				add := &registry.Op_AddAssignedToken{AddAssignedToken: &registry.AddToken{Token: token}}
				return y.state.Apply(&registry.Op{Op: add})
			},
		})
	})
}

// logIn signs in a person who has never logged in before.
func (y *year) logIn() {
	name := fmt.Sprintf("person%09d", y.nextSerial())
	y.call(func() error {
		_, err := y.users.SignIn(y.ctx, users.SignIn{
			Name: name, Role: acl.Viewer, TTL: 8 * time.Hour,
			Origin: users.Origin{Provider: "company", Rule: "staff", Subject: name},
		})
		return err
	})
}

func (y *year) expireLogins() {
	y.call(func() error {
		_, err := y.users.ExpireExternal(y.ctx)
		return err
	})
}

func (y *year) appendAuditBatch() {
	records := make([]audit.Record, audit.MaxBatch)
	for i := range records {
		records[i] = audit.Record{
			ID: fmt.Sprintf("%016x", y.nextSerial()), Time: y.now.Truncate(time.Second), User: fmt.Sprint("pipeline", i%4),
			From: "192.168.0.9", Node: y.agents[0].host, Action: "PUT /v2/apps" + serviceID(0), Status: http.StatusOK,
		}
	}
	y.advance(time.Second)
	y.call(func() error { return y.audit.Append(y.ctx, records) })
}

// pushImage stores the image of the latest release, and deletes the oldest one.
func (y *year) pushImage() {
	name, err := format.PushedName(imageOf(y.released))
	y.check(err)
	img := images.Image{Name: name}
	for range 3 {
		digest := fmt.Sprintf("sha256:%064x", y.nextSerial())
		img.Blobs = append(img.Blobs, blob.Ref{Scope: blob.PushedScope, Digest: digest, Size: 1 << 20})
	}
	y.call(func() error { return y.images.Put(y.ctx, img, y.agents[0].peer) })
	if y.released > keptImages {
		oldest, err := format.PushedName(imageOf(y.released - keptImages))
		y.check(err)
		y.call(func() error { return y.images.Delete(y.ctx, oldest) })
	}
}

// findProblems applies the real rules to the nodes, frameworks, tasks and volumes.
func (y *year) findProblems() {
	var members []browse.Member
	for _, a := range y.agents {
		members = append(members, browse.Member{
			Peer: a.peer, Name: a.host, AgentID: a.id.GetValue(), Role: registry.RoleWorker, Alive: a.link != 0,
		})
	}
	y.call(func() error {
		s := &problems.Snapshot{Time: y.now}
		browse.Observe(y.leader.view, members, s)
		for _, b := range y.services.Storage().Backups() {
			s.Backups = append(s.Backups, problems.Backup{
				Service: b.Service, Index: b.Index, Agent: b.Agent, Due: b.Due, Time: b.Time, Offline: b.Offline,
			})
		}
		for _, d := range y.services.Differences(y.leader.unofferedMachines()) {
			s.Differences = append(s.Differences, problems.Difference{ID: d.ID, Kind: d.Kind, What: d.What})
		}
		for _, v := range y.services.LostVolumes() {
			s.LostVolumes = append(s.LostVolumes, problems.LostVolume(v))
		}
		y.openProblems = len(y.tracker.Update(s))
		return nil
	})
}
