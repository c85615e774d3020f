package kubernetes

import (
	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

// Effect is an action outside muster's scheduler API. An effect may fail: the Scheduler repeats a change to Kubernetes
// until it observes the result.
type Effect interface{ effect() }

type (
	// Reply is the response to a Filter or Bind request.
	Reply struct {
		Request  RequestID
		Nodes    []string          // the nodes that passed the filter
		Rejected map[string]string // the reason for each node that did not
		Error    string
	}
	// RetryPod makes kube-scheduler try a pod again, because resources have been offered for it.
	RetryPod struct{ Pod object.Ref }
	// RevertResize gives a pod and its containers the resources that they have in Spec.
	RevertResize struct {
		Pod    object.Ref
		Spec   object.PodSpec
		Reason string
	}
	// ReviewShortage passes a Review of the given agents to Scheduler.FinishReview.
	ReviewShortage struct {
		PodUID string
		Agents []string
	}
	// EvictPod deletes a pod if its disruption budget allows that.
	EvictPod struct{ Pod object.Ref }
	// DeletePod deletes a pod regardless of its disruption budget.
	DeletePod struct {
		Pod    object.Ref
		Reason string
		Force  bool // the pod's processes are gone, and no kubelet is left to confirm that
	}
	// FailPod makes the kubelet stop a pod and mark it as failed. The pod and its logs are kept.
	FailPod struct {
		Pod    object.Ref
		Reason string
	}
	// SetTolerations replaces a pod's tolerations.
	SetTolerations struct {
		Pod         object.Ref
		Tolerations []object.Toleration
	}
	// UpdateNode changes a Node object if it still has the given version.
	UpdateNode struct {
		Name, Version string
		Taints        []object.Taint    // the complete list
		Labels        map[string]string // the changes; an empty value removes a label
		Cordon        string            // if not empty, the reason for which the scheduler cordons the node
		Uncordon      bool              // remove the scheduler's cordon
	}
	// ReportNodeStopped marks a Node as not ready, until its next kubelet reports.
	ReportNodeStopped struct{ Name, Reason string }
	// DeleteNode deletes a Node object if it still has the given version.
	DeleteNode struct{ Name, UID, Version string }
	// CreateVolume creates the PersistentVolume for a claim.
	CreateVolume struct {
		Name, Node string
		Claim      object.Ref
		Size       float64 // in MiB
		Settings   VolumeSettings
	}
	// DeleteVolume deletes a PersistentVolume object.
	DeleteVolume struct {
		Name, UID string
		Force     bool // it is about to be created again, so its claim does not protect it
	}
	// RejectClaim reports why a claim has no volume, and lets kube-scheduler select another node for it.
	RejectClaim struct {
		Claim  object.Ref
		Reason string
	}
	// SignCertificates issues the certificates of a node, and passes them to Scheduler.SendCertificates.
	SignCertificates struct {
		Node    string
		Agent   string
		Request protocol.CertificateRequest
	}
	// FindVolume passes the total resources of an agent to Scheduler.CheckVolume, if the agent is connected.
	FindVolume struct{ Name, Agent string }
	// SearchVolume reports to Scheduler.FinishSearch whether any agent has a volume that no cluster owns.
	SearchVolume struct{ Name string }
	// Deleted reports that the nodes, volumes and framework of a deleted cluster are gone.
	Deleted struct{}
)

func (Reply) effect()             {}
func (RetryPod) effect()          {}
func (RevertResize) effect()      {}
func (ReviewShortage) effect()    {}
func (EvictPod) effect()          {}
func (DeletePod) effect()         {}
func (FailPod) effect()           {}
func (SetTolerations) effect()    {}
func (ReportNodeStopped) effect() {}
func (UpdateNode) effect()        {}
func (DeleteNode) effect()        {}
func (CreateVolume) effect()      {}
func (DeleteVolume) effect()      {}
func (RejectClaim) effect()       {}
func (SignCertificates) effect()  {}
func (FindVolume) effect()        {}
func (SearchVolume) effect()      {}
func (Deleted) effect()           {}
