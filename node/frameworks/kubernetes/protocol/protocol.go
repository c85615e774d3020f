package protocol

// Command is the executor's command line in the node image.
var Command = []string{"/usr/local/bin/muster", "kubernetes", "run", "node"}

// NodeConfig configures a node. It is the JSON content of ExecutorInfo.data, and contains no secret.
type NodeConfig struct {
	Name            string            `json:"name"`      // name of the Node object
	APIServer       string            `json:"apiServer"` // URL
	ServiceCIDR     string            `json:"serviceCIDR"`
	Labels          map[string]string `json:"labels,omitempty"`
	RegistryMirrors map[string]string `json:"registryMirrors,omitempty"`

	// NetworkPolicy is always true. A node image that 0.7.0 or its predecessors have built enforces no policy without it.
	NetworkPolicy bool `json:"networkPolicy,omitempty"`
}

// Task describes what a task stands for. It is the JSON content of TaskInfo.data. The node task has no field set.
type Task struct {
	PodUID string `json:"podUID,omitempty"`
	Volume string `json:"volume,omitempty"` // name of the PersistentVolume, and the container path of its resource
}

// PriorityLabel is the label of a pod's task that holds the pod's priority.
const PriorityLabel = "muster.pod-priority"

// VolumePath returns the path of a PersistentVolume on its node. The path exists only while the volume is mounted.
func VolumePath(name string) string { return "/var/lib/muster-volumes/" + name }

// PodCgroup returns the cgroup that the kubelet creates for a pod, relative to the executor's cgroup.
func PodCgroup(qosClass, uid string) string {
	switch qosClass {
	case "Burstable":
		return "kubepods/burstable/pod" + uid
	case "BestEffort":
		return "kubepods/besteffort/pod" + uid
	}
	return "kubepods/pod" + uid
}

// Message is the JSON content of a framework message. Exactly one field is set. Messages can be lost, so each side
// repeats its request until it has had an effect.
type Message struct {
	CertificateRequest *CertificateRequest `json:"certificateRequest,omitempty"` // to the scheduler
	Certificates       *Certificates       `json:"certificates,omitempty"`       // to the executor
	Finished           []string            `json:"finished,omitempty"`           // to the executor: IDs of pod tasks

	MeasureVolumes bool             `json:"measureVolumes,omitempty"` // to the executor
	VolumeUsage    map[string]int64 `json:"volumeUsage,omitempty"`    // to the scheduler: bytes by volume name

	Mirrors *Mirrors `json:"mirrors,omitempty"` // to the executor, which returns them once they apply
}

// Mirrors replaces NodeConfig.RegistryMirrors on a running node.
type Mirrors struct {
	URLs map[string]string `json:"urls,omitempty"`
}

// CertificateRequest requests a node's certificates, at its start and for each renewal. muster authenticates the
// sender of a message, so a node needs no bootstrap token and its private key never leaves it.
type CertificateRequest struct {
	PublicKey []byte `json:"publicKey"` // PKIX, DER
	Address   string `json:"address"`   // the node's IP address

	ReloadsMirrors bool `json:"reloadsMirrors,omitempty"` // the executor accepts Message.Mirrors
}

// Certificates holds PEM certificates for the public key of a CertificateRequest.
type Certificates struct {
	CA      string `json:"ca"`      // verifies the API server, both as a server and as the kubelet's client
	Kubelet string `json:"kubelet"` // client and server certificate of system:node:NAME
	Proxy   string `json:"proxy"`   // client certificate of kube-proxy and CoreDNS
}
