package exposure

import (
	"cmp"
	"strings"

	"muster/node/frameworks/kubernetes/object"
)

const networkingAPI = "/apis/networking.k8s.io/v1"

// meta is the metadata of an object. Unlike object.Meta, it has all annotations.
type meta struct {
	Namespace, Name, UID string
	CreationTimestamp    string
	Labels, Annotations  map[string]string
	ManagedFields        []managedFields
}

func (m *meta) Ref() object.Ref { return object.Ref{Namespace: m.Namespace, Name: m.Name, UID: m.UID} }

// subject is an object that gets a status and events.
type subject struct {
	kind string // Service, Ingress or Pod
	object.Ref
}

func (s subject) apiVersion() string {
	if s.kind != "Ingress" {
		return "v1"
	}
	return strings.TrimPrefix(networkingAPI, "/apis/")
}

func (s subject) statusPath() string {
	if s.kind == "Service" {
		return "/api/v1/namespaces/" + s.Namespace + "/services/" + s.Name + "/status"
	}
	return networkingAPI + "/namespaces/" + s.Namespace + "/ingresses/" + s.Name + "/status"
}

type address struct {
	IP     string `json:"ip"`
	IPMode string `json:"ipMode,omitempty"`
}

type status struct {
	LoadBalancer struct{ Ingress []address }
}

type service struct {
	meta `json:"metadata"`
	Spec struct {
		Type, ExternalTrafficPolicy, SessionAffinity string
		LoadBalancerClass, LoadBalancerIP            string
		LoadBalancerSourceRanges, ExternalIPs        []string
		Selector                                     map[string]string
		Ports                                        []servicePort
	}
	Status status
}

type servicePort struct {
	Name, Protocol, AppProtocol string
	Port, NodePort              uint16
}

func (p servicePort) protocol() string { return strings.ToLower(cmp.Or(p.Protocol, "TCP")) }

func (s *service) subject() subject { return subject{"Service", s.Ref()} }

func (s *service) isLoadBalancer() bool {
	return s.Spec.Type == "LoadBalancer" && s.Spec.LoadBalancerClass == ""
}

func (s *service) isExternal() bool { return s.isLoadBalancer() || s.Spec.Type == "NodePort" }

func (s *service) isLocal() bool { return s.Spec.ExternalTrafficPolicy == "Local" }

type endpointSlice struct {
	meta  `json:"metadata"`
	Ports []struct {
		Name string
		Port int // the API server does not check its range
	}
	Endpoints []struct {
		Addresses  []string
		Conditions struct{ Ready, Serving *bool }
		TargetRef  object.Ref
	}
}

type ingress struct {
	meta `json:"metadata"`
	Spec struct {
		IngressClassName string
		DefaultBackend   *ingressBackend
		TLS              []struct {
			Hosts      []string
			SecretName string
		}
		Rules []struct {
			Host string
			HTTP struct {
				Paths []struct {
					Path, PathType string
					Backend        ingressBackend
				}
			}
		}
	}
	Status status
}

func (i *ingress) subject() subject { return subject{"Ingress", i.Ref()} }

type ingressBackend struct {
	Service struct {
		Name string
		Port struct {
			Name   string
			Number uint16
		}
	}
}

type ingressClass struct {
	meta `json:"metadata"`
	Spec struct{ Controller string }
}

type secret struct {
	meta `json:"metadata"`
	Data map[string][]byte
}
