package simulation

import (
	"time"

	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/object"
)

// A schedulingQueue models kube-scheduler. It filters one pod at a time and binds pods concurrently. It tries an
// unschedulable pod again only after five minutes, or when the pod or a node changes.
type schedulingQueue struct {
	k         *kube
	retryAt   map[string]time.Time // by pod UID
	busy      map[string]bool      // by pod UID
	callbacks map[kubernetes.RequestID]func(kubernetes.Reply)
	filtering bool
	changes   int // number of changes to nodes
}

func newSchedulingQueue(k *kube) schedulingQueue {
	return schedulingQueue{
		k: k, retryAt: map[string]time.Time{}, busy: map[string]bool{},
		callbacks: map[kubernetes.RequestID]func(kubernetes.Reply){},
	}
}

func (q *schedulingQueue) retryAll() {
	clear(q.retryAt)
	q.changes++
}

func (q *schedulingQueue) scheduleNext() {
	for _, p := range sorted(q.k.pods.items) {
		if !q.filtering && p.Spec.NodeName == "" && !q.busy[p.UID] && !q.k.w.now.Before(q.retryAt[p.UID]) {
			q.filter(p)
		}
	}
}

func (q *schedulingQueue) claimOf(p *object.Pod) *object.Claim {
	if len(p.Spec.Volumes) == 0 {
		return nil
	}
	return q.k.claims.items[p.Spec.Volumes[0].Claim.Name]
}

func (q *schedulingQueue) feasibleNodes(p *object.Pod) (names []string) {
	pinned := ""
	if c := q.claimOf(p); c != nil && c.Spec.VolumeName != "" {
		pinned = q.k.volumeNodes[c.Spec.VolumeName]
	} else if c != nil {
		pinned = c.Annotations.SelectedNode
	}
	for _, n := range sorted(q.k.nodes.items) {
		if acceptsPods(n) && p.MatchesNode(n.Name, n.Labels) && (pinned == "" || pinned == n.Name) &&
			p.Labels["impossible"] == "" {
			names = append(names, n.Name)
		}
	}
	return names
}

func (q *schedulingQueue) reject(p *object.Pod) {
	q.retryAt[p.UID] = q.k.w.now.Add(5 * time.Minute)
	p.Status.Conditions = []object.Condition{{Type: "PodScheduled", Status: "False", Reason: "Unschedulable"}}
	q.k.pods.put(p.UID, p)
}

// request returns the ID for an extender request. The pod is retried after a second unless onSuccess prevents that.
func (q *schedulingQueue) request(p *object.Pod, filter bool, onSuccess func(kubernetes.Reply)) kubernetes.RequestID {
	id := kubernetes.RequestID(q.k.w.next())
	q.busy[p.UID], q.filtering = true, q.filtering || filter
	q.callbacks[id] = func(r kubernetes.Reply) {
		q.busy[p.UID], q.filtering, q.retryAt[p.UID] = false, q.filtering && !filter, q.k.w.now.Add(time.Second)
		if r.Error == "" && q.k.pods.items[p.UID] != nil && !q.k.w.lost() {
			onSuccess(r)
		}
		q.scheduleNext()
	}
	return id
}

func (q *schedulingQueue) handleReply(r kubernetes.Reply) {
	if callback := q.callbacks[r.Request]; callback != nil {
		delete(q.callbacks, r.Request)
		callback(r)
	}
}

func (q *schedulingQueue) filter(p *object.Pod) {
	w, nodes, changes := q.k.w, q.feasibleNodes(p), q.changes
	if len(nodes) == 0 {
		q.reject(p)
		return
	}
	w.framework.Filter(w.now, q.request(p, true, func(r kubernetes.Reply) {
		if len(r.Nodes) > 0 {
			q.bind(p, r.Nodes[w.random.IntN(len(r.Nodes))])
		} else if changes == q.changes {
			q.reject(p)
		}
	}), p.UID, nodes)
	w.framework.tick()
}

func (q *schedulingQueue) bind(p *object.Pod, node string) {
	if c := q.claimOf(p); c != nil && c.Spec.VolumeName == "" {
		c.Annotations.SelectedNode = node
		q.k.claims.put(c.UID, c)
		return
	}
	w := q.k.w
	w.framework.Bind(w.now, q.request(p, false, func(kubernetes.Reply) {
		if w.loss == 0 && w.machine(node).podTask(p.UID) == nil {
			w.Fatalf("pod %s is bound to %s without a task", p.UID, node)
		}
		p.Spec.NodeName, p.Status.Conditions = node, []object.Condition{{Type: "Ready", Status: "True"}}
		q.k.pods.put(p.UID, p)
	}), p.UID, node)
	w.framework.tick()
}
