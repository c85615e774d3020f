package secrets

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"muster/isolate/secret"
	"muster/node/master/agentguard"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/claim"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

// Launch describes the destination and origin of a RunTask message.
type Launch struct {
	Peer string // the node that runs the tasks
	// BuiltIn means that the service or job scheduler launched the tasks. It has checked their scopes, and its references
	// to the cluster name a version.
	BuiltIn bool
	// Secured makes each grant name its task or executor.
	Secured bool

	holder agentguard.Work
	group  string // of the framework
}

// heldBy returns the Launch for one task or executor, which is given by the name of its claim.
func (l Launch) heldBy(run *protocol.RunTask, name string) Launch {
	if l.Secured {
		l.holder = agentguard.WorkOf(run.GetFramework().GetId().GetValue(), name)
	}
	return l
}

// Grant returns run with the grants for the secrets and configs that its tasks reference. It returns run itself if they
// need none. Scopes are checked against the role to which a task's resources are allocated, and against the
// framework's group. The master has validated both. Nothing that a framework can choose freely has an effect.
func (s *Store) Grant(l Launch, run *protocol.RunTask) *protocol.RunTask {
	l.group = acl.GroupOf(run.GetFramework())
	byTask := map[string][]byte{}
	var forExecutor []byte
	for _, t := range run.GetTasks() {
		role := roleOf(t)
		references := secret.References(t.GetContainer(), append(checkCommands(t), t.GetCommand())...)
		task := l.heldBy(run, claim.TaskName(t.GetTaskId().GetValue()))
		if grants := s.grantAll(task, role, references); grants != nil {
			byTask[t.GetTaskId().GetValue()] = grants
		}
		if e := t.GetExecutor(); e != nil && forExecutor == nil { // each task of a group has the group's executor
			executor := l.heldBy(run, claim.ExecutorName(e.GetExecutorId().GetValue()))
			forExecutor = s.grantAll(executor, role, secret.References(e.GetContainer(), e.GetCommand()))
		}
	}
	if len(byTask) == 0 && forExecutor == nil {
		return run
	}

	// Share the tasks and the framework, which are most of the message.
	granted := &protocol.RunTask{}
	for field, value := range run.ProtoReflect().Range {
		granted.ProtoReflect().Set(field, value)
	}
	granted.SecretGrants, granted.ExecutorSecretGrants = byTask, forExecutor
	return granted
}

// roleOf returns a task's role. The master ensures that all of a task's resources are allocated to the same role.
func roleOf(t *mesos.TaskInfo) string {
	if len(t.GetResources()) == 0 {
		return ""
	}
	return t.GetResources()[0].GetAllocationInfo().GetRole()
}

func checkCommands(t *mesos.TaskInfo) (commands []*mesos.CommandInfo) {
	if h := t.GetHealthCheck(); h != nil {
		commands = append(commands, h.GetCommand())
		for _, further := range h.GetFurther() {
			commands = append(commands, further.GetCommand())
		}
	}
	if c := t.GetCheck().GetCommand(); c != nil {
		commands = append(commands, c.GetCommand())
	}
	return commands
}

// grantAll returns the encoded grants for the references, or nil if all of them are left to the node's secret_dir.
func (s *Store) grantAll(l Launch, role string, references []*mesos.Secret_Reference) []byte {
	var grants []secret.Grant
	for _, asked := range references {
		g := secret.Grant{Name: asked.GetName(), Key: asked.GetKey()}
		if slices.ContainsFunc(grants, func(o secret.Grant) bool { return o.Name == g.Name && o.Key == g.Key }) {
			continue
		}
		r, err := catalog.ParseReference(g.Name, g.Key)
		if r.Plain && (l.BuiltIn || err != nil) {
			continue
		}
		if err == nil {
			err = s.grant(&g, l, role, r)
		}
		if err != nil {
			g.Denied, g.SecretDir = err.Error(), r.Plain
		}
		if !r.Plain || !errors.Is(err, ErrUnknown) {
			grants = append(grants, g)
		}
	}
	if len(grants) == 0 {
		return nil
	}
	encoded, _ := json.Marshal(grants) // cannot fail for this type
	return encoded
}

func (s *Store) grant(g *secret.Grant, l Launch, role string, r catalog.Reference) error {
	item, err := s.cache.record(r.Kind, r.Name, s.entry(recordKey(r.Kind, r.Name)))
	if err == nil && (!l.BuiltIn || r.Version == 0) {
		err = item.CheckScope(catalog.Consumer{Group: l.group, Role: role})
	}
	if err != nil {
		return err
	}
	id, err := item.id(r.Version)
	if err != nil {
		return err
	}
	k, err := s.versionKey(id)
	if err != nil {
		return fmt.Errorf("%v: %w", item.Item, err)
	}
	g.ID, g.Token, g.Config = id, k.grantToken(l.Peer, l.holder), r.Kind == catalog.Config
	g.Mode, g.UID, g.GID = r.Mode, r.UID, r.GID
	return nil
}

// grantToken returns a MAC, followed by the holder, which may be empty.
func (k key) grantToken(peer string, holder agentguard.Work) []byte {
	text := "grant for " + peer
	if holder != "" {
		text += " " + string(holder)
	}
	return append(k.mac(text), holder...)
}

// holderOf returns the task or executor that a grant names. It does not verify the grant.
func holderOf(g secret.Grant) agentguard.Work {
	return agentguard.Work(g.Token[min(len(g.Token), sha256.Size):])
}

// Redeem returns the version that was granted to a node. Any leader can verify a grant, because its token is derived
// from the version's key.
func (s *Store) Redeem(peer string, g secret.Grant) (catalog.Content, error) {
	k, err := s.versionKey(g.ID)
	if err != nil {
		return nil, err
	}
	if !hmac.Equal(g.Token, k.grantToken(peer, holderOf(g))) {
		s.cfg.Log.Warn("denied a node's request for a secret or config that was not granted to it", "peer", peer)
		return nil, fmt.Errorf("%w: no task on this node was granted the version", ErrDenied)
	}
	return s.content(g.ID)
}
